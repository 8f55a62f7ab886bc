package access

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/login"
	"github.com/palisade/palisade/httpapi/wire"
)

// codeLimit limits wrong one-time codes of a user from unknown devices, because there are only a million codes. Only somebody who knows the
// password can use up the limit.
func codeLimit() login.Limit { return login.Limit{Burst: 10, Every: 5 * time.Minute} }

// localUser returns the name of the caller, who must have logged in with a password.
func localUser(c *api.Caller) (string, *wire.Problem) {
	if c.Session == nil || strings.HasPrefix(c.Session.User, fsm.ForeignUser) {
		return "", api.Refuse(wire.CodeConflict, "%s has no password here", c.Actor)
	}
	return c.Session.User, nil
}

func (s *Resource) newCodes(ctx context.Context, _ *struct{}) (*api.BodyOutput[wire.CodeSecret], error) {
	user, p := localUser(api.CallerOf(ctx))
	if p != nil {
		return nil, p
	}
	secret := login.NewCodeSecret()
	return &api.BodyOutput[wire.CodeSecret]{Body: wire.CodeSecret{Secret: login.CodeText(secret), URI: login.CodeURI(secret, user)}}, nil
}

type putCodesInput struct {
	Device string `cookie:"__Host-palisade-device" maxLength:"64" doc:"Set by an earlier login; tries from such a browser have a limit of their own"`
	Body   wire.CodesRequest
}

// putCodes requires the password, so that an unattended browser is not enough, and a code, so that nobody is locked out by a secret that no
// device has.
func (s *Resource) putCodes(ctx context.Context, in *putCodesInput) (*api.BodyOutput[wire.RecoveryCodes], error) {
	name, p := localUser(api.CallerOf(ctx))
	if p != nil {
		return nil, p
	}
	secret, err := login.ParseCodeText(in.Body.Secret)
	if err != nil || len(secret) < 16 || len(secret) > fsm.MaxCodeSecret {
		return nil, api.RefuseField("body.secret", nil, "is not a secret that POST /v1/codes made")
	}
	user, _, err := s.checkPassword(ctx, name, in.Body.Password, in.Device)
	if err != nil {
		return nil, err
	}
	codes, hashes := login.NewRecoveryCodes()
	code, _ := login.Typed(in.Body.Code)
	res, err := s.Commit(ctx, "", fsm.PutCodes{User: name, Secret: secret, Code: code, Recovery: hashes, IfRevision: user.Revision})
	if err != nil {
		return nil, err
	}
	if res.Err != nil {
		return nil, api.Refusal(res.Err, api.Fields{"code": api.At("body.code", nil)})
	}
	return &api.BodyOutput[wire.RecoveryCodes]{Body: wire.RecoveryCodes{Recovery: codes}}, nil
}

type resetCodesInput struct {
	api.WriteInput
	api.MatchInput
	Name string `path:"name" maxLength:"64" example:"ann"`
}

func (s *Resource) resetCodes(ctx context.Context, in *resetCodesInput) (*api.DeletedOutput, error) {
	return s.Remove(ctx, in.WriteInput, in.MatchInput, api.Fields{"user": api.At("path.name", in.Name)}, func(rev uint64) fsm.Op {
		return fsm.PutCodes{User: in.Name, IfRevision: rev}
	})
}

// askCode adds the code that the user typed to the command that creates the session, if the user has one-time codes. It returns the tries
// that it counted, which the caller must give back if the login succeeds.
func (s *Resource) askCode(ctx context.Context, user *fsm.User, typed, device string,
	op *fsm.CreateSession) (tries map[string]login.Limit,
	err error) {
	if user.Codes.Since.IsZero() {
		return nil, nil
	}
	if typed == "" {
		return nil, api.Refuse(wire.CodeCodeRequired, "the password is right; send a one-time code, too, or a recovery code")
	}
	op.Code, op.Recovery = login.Typed(typed)
	if op.Code == "" {
		return nil, nil // recovery codes are too long to be guessed, so they need no limit
	}
	tries = map[string]login.Limit{"codes " + user.Name: codeLimit()}
	if device != "" {
		tries = map[string]login.Limit{"codes of device " + device: deviceLimit()}
	}
	return tries, s.try(ctx, tries, user)
}

// codeRefused returns the answer for a login whose code was refused.
func (s *Resource) codeRefused(ctx context.Context, user string, refused *fsm.Error) error {
	s.Refusals.Note(user, api.CallerOf(ctx).From)
	s.logins.WithLabelValues("refused").Inc()
	return api.Refuse(wire.CodeLoginRefused, "the code %s", refused.Detail)
}

// tooManyLogins returns the answer for a login that was not tried.
func tooManyLogins(wait time.Duration) error {
	return huma.ErrorWithHeaders(api.Refuse(wire.CodeTooManyLogins, "too many logins were tried from here; try again in %s",
		wait.Round(time.Second)),
		http.Header{"Retry-After": {api.RetryAfter(wait)}})
}
