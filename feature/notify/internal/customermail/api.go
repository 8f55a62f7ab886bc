package customermail

import (
	"context"
	"net/http"
	"net/mail"
	"slices"
	"strings"

	"github.com/palisade/palisade/feature/internal/customers"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/text"
)

const settingsPath = "/v1/customer-mail"

// Channels returns the names of the channels that send e-mail.
type Channels func(*fsm.View) []string

// Routes returns the routes below /v1/customer-mail.
func Routes(channels Channels) []api.Route {
	const operator = fsm.ScopeOperator
	return []api.Route{
		api.Get(settingsPath, "customer-mail", "Show the settings of mails to customers; from is empty if they are off", operator, get),
		api.Handle(api.Operation{
			Method: http.MethodPut, Path: settingsPath, ID: "put-customer-mail", Summary: "Turn mails to customers on, or change their settings",
			Scope: fsm.ScopeAdmin, Codes: []wire.Code{wire.CodeRevision, wire.CodeUpgrade},
		}, channels.put),
		api.Handle(api.Operation{
			Method: http.MethodDelete, Path: settingsPath, ID: "delete-customer-mail", Summary: "Turn mails to customers off",
			Status: http.StatusNoContent, Scope: fsm.ScopeAdmin, Codes: []wire.Code{wire.CodeNotFound, wire.CodeRevision},
		}, remove),
		api.Get(settingsPath+"/preview", "preview-customer-mail", "Show a sample of each mail to customers", operator, preview),
		api.Get(settingsPath+"/audience", "customer-mail-audience", "Show who would be mailed about a block", operator, audience),
	}
}

type getOutput struct {
	ETag string `header:"ETag"`
	Body shared.CustomerMail
}

func get(ctx context.Context, f api.Fleet, in *api.ReadInput) (*getOutput, error) {
	view, _, err := f.Read(ctx, *in)
	if err != nil {
		return nil, err
	}
	out := &getOutput{}
	if o, on := shared.CustomerMails.Object(view, settingsID); on {
		out.ETag = api.ETag(o.Revision)
		out.Body, _ = Settings(view)
	}
	return out, nil
}

type putInput struct {
	api.WriteInput
	api.MatchInput
	Body shared.CustomerMail
}

type putOutput struct {
	api.WriteHeaders
	Body shared.CustomerMail
}

func (c Channels) put(ctx context.Context, f api.Fleet, in *putInput) (*putOutput, error) {
	if err := c.check(f.View(), &in.Body); err != nil {
		return nil, err
	}
	revision, err := in.Revision()
	if err != nil {
		return nil, err
	}
	op := shared.CustomerMails.Put(settingsID, in.Body, nil)
	op.IfRevision = revision
	res, err := f.Propose(ctx, in.WriteInput, op, revisionField(in.MatchInput))
	if err != nil {
		return nil, err
	}
	if res.Object == nil {
		return nil, api.Refuse(wire.CodeInternal, "the write was committed at index %d, but its result has no object", res.Index)
	}
	return &putOutput{WriteHeaders: api.Wrote(res, res.Object.Revision), Body: in.Body}, nil
}

func isAddress(s string) bool {
	parsed, err := mail.ParseAddress(s)
	return err == nil && parsed.Address == s
}

func (c Channels) check(view *fsm.View, s *shared.CustomerMail) error {
	s.Name, s.Signature = strings.TrimSpace(s.Name), strings.TrimSpace(strings.ReplaceAll(s.Signature, "\r\n", "\n"))
	site, _ := customers.KindSite.Get(view, customers.Fleet)
	switch channels := c(view); {
	case !isAddress(s.From):
		return api.RefuseField("body.from", s.From, "want an e-mail address without a name, such as support@example.net")
	case s.ReplyTo != "" && !isAddress(s.ReplyTo):
		return api.RefuseField("body.reply_to", s.ReplyTo, "want an e-mail address without a name, such as abuse@example.net")
	case s.Name+site.Name == "", s.Name != text.OneLine(s.Name, ' '):
		return api.RefuseField("body.name", s.Name, "want your company's name as customers know it, on one line")
	case len(channels) == 0:
		return api.RefuseField("body.channel", s.Channel, "no channel sends e-mail yet: add one for your mail server first")
	case s.Channel != "" && !slices.Contains(channels, s.Channel):
		return api.RefuseField("body.channel", s.Channel, "want a channel that sends e-mail: %s", strings.Join(channels, ", "))
	}
	return nil
}

type deleteInput struct {
	api.WriteInput
	api.MatchInput
}

func remove(ctx context.Context, f api.Fleet, in *deleteInput) (*struct{}, error) {
	revision, err := in.Revision()
	if err != nil {
		return nil, err
	}
	_, err = f.Propose(ctx, in.WriteInput, shared.CustomerMails.Delete(settingsID, revision), revisionField(in.MatchInput))
	return nil, err
}

func revisionField(in api.MatchInput) api.Fields {
	return api.Fields{"if_revision": {Location: "header.If-Match", Value: in.IfMatch}}
}
