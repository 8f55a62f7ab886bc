package keys

import (
	"context"
	"fmt"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/sealed"
	"github.com/palisade/palisade/internal/util/text"
)

// askStatus goes to the leader, because only voters can tell which key has sealed a secret.
const askStatus fsm.Question[struct{}, keyStatus] = "key_status"

const namesShown = 10

type keyStatus struct {
	Generation   uint64          `json:"generation" doc:"How often all keys were rotated"`
	RotatedAt    time.Time       `json:"rotated_at,omitzero" doc:"When the last rotation began"`
	Done         bool            `json:"done" doc:"The last rotation has replaced all keys"`
	Keys         []fleetKey      `json:"keys,omitempty" nullable:"false"`
	Change       []outsideSecret `json:"change,omitempty" nullable:"false" doc:"Secrets from before the rotation that Palisade can't replace"`
	RetiredSince []string        `json:"retired_since,omitempty" nullable:"false" doc:"Retired nodes that may have had the current keys"`
}

type fleetKey struct {
	Name    string `json:"name"`
	Waiting string `json:"waiting,omitempty" doc:"What its replacement waits for; absent once it is replaced"`
}

type outsideSecret struct {
	What    string   `json:"what"`
	Names   []string `json:"names" nullable:"false"`
	Advice  string   `json:"advice"`
	Tracked bool     `json:"tracked" doc:"A name leaves the list when its secret is set again"`
}

func (s service) show(ctx context.Context, f api.Fleet, _ *struct{}) (*feature.Output[keyStatus], error) {
	view, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	status := statusOf(view, s.node.Secrets)
	if leader := f.Leader(); status == nil && leader != "" {
		if status, err = api.AskOne(ctx, f, askStatus, struct{}{}, leader); err != nil {
			return nil, err
		}
	}
	if status == nil {
		return nil, api.Refuse(wire.CodeNoQuorum, "the leader has not received the current seal key yet; try again")
	}
	return &feature.Output[keyStatus]{Body: *status}, nil
}

func (s service) answer(context.Context, struct{}) *keyStatus {
	return statusOf(s.node.View(), s.node.Secrets)
}

// statusOf returns nil if it needs the seal key, and this node does not have it.
func statusOf(view *fsm.View, secrets feature.Secrets) *keyStatus {
	f, formed := view.Fleet()
	if !formed {
		return &keyStatus{}
	}
	out := &keyStatus{Generation: f.SealKey.Generation, RotatedAt: f.SealKey.Since}
	for n := range view.Nodes() {
		if !n.Member() && n.Revision > f.SealKey.Index {
			out.RetiredSince = append(out.RetiredSince, n.ID)
		}
	}
	if out.Generation == 0 {
		return out
	}
	out.Done, out.Keys = true, []fleetKey{{Name: "seal key"}}
	for kind := range sealed.Kinds() {
		ids, err := kind.OutdatedIDs(view, secrets)
		used := false
		kind.Find(view, func(_ string, data []byte) { used = used || len(data) > 0 })
		switch {
		case err != nil:
			return nil
		case kind.Advice != "" && len(ids) > 0:
			out.Change = append(out.Change, outsideSecret{What: kind.Title, Names: ids, Advice: kind.Advice, Tracked: true})
		case kind.Advice == "" && used:
			key := fleetKey{Name: kind.Title, Waiting: waitingFor(view, f, kind, ids)}
			out.Keys, out.Done = append(out.Keys, key), out.Done && key.Waiting == ""
		}
	}
	out.Change = append(out.Change, untracked(view)...)
	return out
}

func waitingFor(view *fsm.View, f *fsm.Fleet, kind sealed.Kind, outdated []string) string {
	oldCA := kind.Name == sealed.CAKeys && caPending(f) // it is trusted for a while after its key was deleted
	switch awaited := view.AwaitingCA(); {
	case oldCA && len(f.CAs) > 1 && len(awaited) > 0:
		return newCertificates(awaited)
	case len(outdated) == 0 && !oldCA:
		return ""
	case kind.Name == sealed.GossipKeys:
		return "all running nodes to switch"
	case kind.Name == sealed.CAKeys || kind.Replace != nil:
		return "the leader"
	}
	return "the renewal of " + text.FirstFew(outdated, namesShown, ", ") + "; see palisade status"
}

// untracked lists the secrets on a node's disk that are not sealed, so that their age is unknown.
func untracked(view *fsm.View) (all []outsideSecret) {
	var users []string
	for u := range view.Users("") {
		users = append(users, u.Name)
	}
	if len(users) > 0 {
		all = append(all, outsideSecret{
			What: "passwords of users", Names: users, Advice: "Weak ones can be guessed from their hashes: palisade user passwd NAME",
		})
	}
	return append(all, outsideSecret{
		What: "files that the lost node's config may name", Advice: "Replace these secrets where they were issued, and on all nodes",
		Names: []string{
			"api.oidc.client_secret_file", "api.tls_key", "apps.dns_key_file", "customer.tls_key", "inventory.proxmox.token_file",
			"move.dns.key_file", "notify.heartbeat_file", "notify.proxy_password_file", "record.password_file", "upstream.password_file",
		},
	})
}

func newCertificates(nodes []string) string {
	return fmt.Sprintf("new certificates on %s; start or retire nodes that are down", text.FirstFew(nodes, namesShown, ", "))
}
