package notify

import (
	"context"
	"strings"

	"github.com/palisade/palisade/agent/kit/edit"
	"github.com/palisade/palisade/internal/util/console"
)

// setupObject describes a channel, a recipient or a rule to edit.Save. collection is its part of the path, such as "rules". find returns
// nil if the setup does not have the object.
func setupObject[T any](ctx context.Context, t console.Terminal, collection, id string, find func(*Setup) *edit.Stored[T]) edit.Object[T] {
	nouns := map[string]string{"gateways": "channel", "recipients": "recipient", "rules": "rule"}
	return edit.Object[T]{
		Name: nouns[collection] + " " + id,
		Read: func() (*edit.Stored[T], error) {
			var all Setup
			if err := t.Get(ctx, "/v1/notify", nil, &all); err != nil {
				return nil, err
			}
			found := find(&all)
			if found != nil {
				found.Revision = all.Revisions[collection+"/"+id]
			}
			return found, nil
		},
		Write: func(request T, revision uint64) (saved T, err error) {
			err = edit.Put(ctx, t, routeOf(collection, id), revision, request, &saved)
			return saved, err
		},
	}
}

func saveChannel(ctx context.Context, t console.Terminal, id string, request Gateway) error {
	return edit.Save(ctx, t, setupObject(ctx, t, "gateways", id, func(all *Setup) *edit.Stored[Gateway] {
		for _, g := range all.Gateways {
			if g.ID == id {
				return &edit.Stored[Gateway]{Value: g.Gateway}
			}
		}
		return nil
	}), request)
}

func saveRecipient(ctx context.Context, t console.Terminal, id string, request Recipient) error {
	return edit.Save(ctx, t, setupObject(ctx, t, "recipients", id, func(all *Setup) *edit.Stored[Recipient] {
		for _, r := range all.Recipients {
			if r.ID == id {
				return &edit.Stored[Recipient]{Value: r.Recipient}
			}
		}
		return nil
	}), request)
}

func saveRule(ctx context.Context, t console.Terminal, id string, request Rule) error {
	return edit.Save(ctx, t, setupObject(ctx, t, "rules", id, func(all *Setup) *edit.Stored[Rule] {
		for _, r := range all.Rules {
			if r.ID != id {
				continue
			}
			found := &edit.Stored[Rule]{Value: r.Rule}
			if later := r.newKinds(); len(later) > 0 {
				found.SideEffects = map[string]string{"events": "would also cover newer kinds of incidents (" + strings.Join(later, ", ") + ")"}
			}
			return found
		}
		return nil
	}), request)
}
