package notify

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

func routes() []api.Route {
	const admin = fsm.ScopeAdmin
	return []api.Route{
		api.Get("/v1/notify", "notify-setup", "Show the channels, recipients and rules of notifications", fsm.ScopeOperator, setup),
		api.Put("/v1/notify/gateways/{id}", "put-notify-gateway", "Set a channel for e-mail or SMS", admin, kindChannel.Name(),
			checkChannel, wire.CodeTooMany).WithSecrets(),
		api.Put("/v1/notify/recipients/{id}", "put-notify-recipient", "Set a recipient of notifications", admin, kindRecipient.Name(),
			checkRecipient, wire.CodeTooMany, wire.CodeConflict).WithSecrets(),
		api.Put("/v1/notify/rules/{id}", "put-notify-rule", "Set a rule: which recipients get notifications about which events", admin, kindRule.Name(), checkRule, wire.CodeTooMany),
		remove("/v1/notify/gateways/{id}", "delete-notify-gateway", "Delete a channel", kindChannel.Name()),
		remove("/v1/notify/recipients/{id}", "delete-notify-recipient", "Delete a recipient that no rule names", kindRecipient.Name()),
		remove("/v1/notify/rules/{id}", "delete-notify-rule", "Delete a rule", kindRule.Name()),
		api.Get("/v1/notify/messages", "list-notify-messages", "List sent, waiting and failed notifications, the newest first",
			fsm.ScopeOperator, messages),
		remove("/v1/notify/messages/{id}", "delete-notify-message", "Delete a notification; if it waits, it is not sent", kindMessage.Name()),
		api.Handle(api.Operation{
			Method: http.MethodPost, Path: "/v1/notify/messages/{id}/retry", ID: "retry-notify-message",
			Summary: "Retry a failed notification", Scope: fsm.ScopeOperator, Status: http.StatusNoContent,
			Codes: []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision},
		}, retry),
		api.Handle(api.Operation{
			Method: http.MethodPost, Path: "/v1/notify/recipients/{id}/test", ID: "test-notify-recipient",
			Summary: "Send a test notification, and return the response of the channel",
			Scope:   fsm.ScopeOperator, Codes: []wire.Code{wire.CodeNotFound, wire.CodeTooMany, wire.CodeNoQuorum},
		}, sendTest),
	}
}

// Setup is the body of GET /v1/notify.
type Setup struct {
	Gateways   []NamedGateway   `json:"gateways" nullable:"false" doc:"Several that send e-mail, or several that send SMS, are tried in this order"`
	Recipients []NamedRecipient `json:"recipients" nullable:"false"`
	Rules      []NamedRule      `json:"rules" nullable:"false"`

	Revisions map[string]uint64 `json:"revisions,omitempty" doc:"For If-Match: the revision of each object, by its path below /v1/notify, such as rules/night"`
}

// NamedGateway is a channel with its id.
type NamedGateway struct {
	ID string `json:"id"`
	Gateway
}

// NamedRecipient is a recipient with its id.
type NamedRecipient struct {
	ID string `json:"id"`
	Recipient
}

// NamedRule is a rule with its id.
type NamedRule struct {
	ID string `json:"id"`
	Rule
	Warning string `json:"warning,omitempty" doc:"Names what the rule selects although it does not exist now, for example an account without VMs"`
}

func setup(_ context.Context, f api.Fleet, _ *struct{}) (*feature.Output[Setup], error) {
	out := Setup{Gateways: []NamedGateway{}, Recipients: []NamedRecipient{}, Rules: []NamedRule{}, Revisions: map[string]uint64{}}
	view := f.View() // values and revisions must come from the same state
	kindByPath := map[string]string{"gateways/": kindChannel.Name(), "recipients/": kindRecipient.Name(), "rules/": kindRule.Name()}
	for path, kind := range kindByPath {
		for o := range view.Objects(kind) {
			out.Revisions[path+o.ID] = o.Revision
		}
	}
	for o, g := range kindChannel.All(view) {
		out.Gateways = append(out.Gateways, NamedGateway{o.ID, maskChannel(g)})
	}
	for o, r := range kindRecipient.All(view) {
		out.Recipients = append(out.Recipients, NamedRecipient{o.ID, maskRecipient(r)})
	}
	var have map[string]bool
	for id, r := range storedRules(view) {
		if have == nil && len(r.Owners) > 0 {
			have = owners(view)
		}
		out.Rules = append(out.Rules, NamedRule{id, r, r.warning(view, have)})
	}
	return &feature.Output[Setup]{Body: out}, nil
}

type removeInput struct {
	api.WriteInput
	api.MatchInput
	ID string `path:"id" maxLength:"255"`
}

type removeOutput struct{ api.WriteHeaders }

// remove returns the route that deletes an object of a kind.
func remove(path, id, summary, kind string) api.Route {
	return api.Handle(api.Operation{
		Method: http.MethodDelete, Path: path, ID: id, Summary: summary, Scope: fsm.ScopeAdmin, Status: http.StatusNoContent,
		Codes: []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision},
	}, func(ctx context.Context, f api.Fleet, in *removeInput) (*removeOutput, error) {
		rev, err := in.Revision()
		if err != nil {
			return nil, err
		}
		if kind == kindRecipient.Name() {
			if err := checkUnused(f.View(), in.ID); err != nil {
				return nil, err
			}
		}
		res, err := f.Propose(ctx, in.WriteInput, fsm.DeleteObject{Kind: kind, ID: in.ID, IfRevision: rev},
			api.Fields{"id": {Location: "path.id", Value: in.ID}, "if_revision": {Location: "header.If-Match", Value: in.IfMatch}})
		if err != nil {
			return nil, err
		}
		return &removeOutput{api.Wrote(res, 0)}, nil
	})
}

type messagesInput struct {
	State string `query:"state" enum:"waiting,sent,failed" doc:"Only notifications in this state"`
	Limit int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}

// Messages is the body of GET /v1/notify/messages. Messages are forgotten after 7 days, failed ones after 30, and earlier if there are more
// than 500 in one state.
type Messages struct {
	Items []ListedMessage `json:"items" nullable:"false"`
	Total int             `json:"total"`
}

// ListedMessage is a message with its id, and what the leader knows of attempts to send it.
type ListedMessage struct {
	ID string `json:"id"`
	Message
	Problem string    `json:"problem,omitempty" doc:"Why it could not be sent yet"`
	Next    time.Time `json:"next,omitzero" doc:"When the next attempt begins"`
}

func messages(ctx context.Context, f api.Fleet, in *messagesInput) (*feature.Output[Messages], error) {
	out := Messages{Items: []ListedMessage{}}
	delayed := false
	for o, m := range kindMessage.All(f.View()) {
		if in.State == "" || in.State == m.State {
			out.Items = append(out.Items, ListedMessage{ID: o.ID, Message: m})
			delayed = delayed || m.State == waiting
		}
	}
	out.Total = len(out.Items)
	slices.Reverse(out.Items)
	out.Items = out.Items[:min(in.Limit, len(out.Items))]
	if delayed {
		explainWaiting(ctx, f, out.Items)
	}
	return &feature.Output[Messages]{Body: out}, nil
}

// explainWaiting adds what keeps the leader from sending each waiting message.
func explainWaiting(ctx context.Context, f api.Fleet, items []ListedMessage) {
	var failures map[string]failure
	ofAll := failure{Why: "notifications are sent by the leader, and there is none now"}
	if leader := f.Leader(); leader != "" {
		ofAll.Why = "notifications are sent by the leader " + leader + ", which does not answer"
		if answer, err := api.AskOne(ctx, f, askWaiting, struct{}{}, leader); err == nil {
			ofAll = failure{}
			if answer != nil {
				failures = *answer
			}
		}
	}
	for i := range items {
		if m := &items[i]; m.State == waiting {
			reason := cmp.Or(failures[m.ID], failures[m.Recipient], ofAll)
			m.Problem, m.Next = reason.Why, reason.Next
		}
	}
}

type retryInput struct {
	api.WriteInput
	ID string `path:"id" maxLength:"255"`
}

// retry makes the leader send a message again that was given up. Like a new message, it is tried for a day.
func retry(ctx context.Context, f api.Fleet, in *retryInput) (*removeOutput, error) {
	o, known := kindMessage.Object(f.View(), in.ID)
	if !known {
		return nil, api.Refuse(wire.CodeNotFound, "there is no notification %q", api.Echo(in.ID))
	}
	m, _ := kindMessage.Decode(o)
	if m.State != failed {
		return nil, api.Refuse(wire.CodeConflict, "the notification is %s: only those that failed can be sent again", m.State)
	}
	m.State, m.After, m.Done, m.Answer = waiting, time.Now().UTC(), time.Time{}, ""
	res, err := f.Propose(ctx, in.WriteInput, kindMessage.Put(in.ID, m, o),
		api.Fields{"id": {Location: "path.id", Value: in.ID}})
	if err != nil {
		return nil, err
	}
	return &removeOutput{api.Wrote(res, 0)}, nil
}

type testInput struct {
	ID string `path:"id" maxLength:"255"`
}

// testWait is how long the API waits for the result of a test message. The leader waits for a server up to channel.Timeout, and must have
// time left to say that the server did not answer.
const testWait = channel.Timeout + 5*time.Second

func sendTest(ctx context.Context, f api.Fleet, in *testInput) (*feature.Output[TestResult], error) {
	if _, known := kindRecipient.Object(f.View(), in.ID); !known {
		return nil, api.Refuse(wire.CodeNotFound, "there is no recipient %q", api.Echo(in.ID))
	}
	leader := f.Leader()
	if leader == "" {
		return nil, api.Refuse(wire.CodeNoQuorum, "notifications are sent by the leader, and there is none now")
	}
	if err := f.Record(ctx, ""); err != nil {
		return nil, err
	}
	question := testQuestion{Recipient: in.ID, ID: "test-" + rand.Text()}
	res, err := api.AskOneFor(ctx, f, testWait, askTest, question, leader)
	switch {
	case err != nil:
		result := TestResult{Answer: "the leader " + leader + " " + err.Error()}
		return &feature.Output[TestResult]{Body: result}, nil //nolint:nilerr // the result has the error
	case res == nil:
		result := TestResult{Answer: "the leader " + leader + " has sent no result"}
		return &feature.Output[TestResult]{Body: result}, nil
	case res.Wait > 0:
		return nil, api.Refuse(wire.CodeTooMany,
			"%d test notifications were sent in the last hour, and no more are allowed, as each can cost money; try again in %s",
			maxTests, res.Wait.Round(time.Minute)+time.Minute)
	}
	logTest(ctx, f, question, res.TestResult)
	return &feature.Output[TestResult]{Body: res.TestResult}, nil
}
