package httpapi

import (
	"context"
	"crypto/sha256"
	"iter"
	"net/http"
	"net/netip"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/internal/access"
	"github.com/palisade/palisade/httpapi/internal/api"
	"github.com/palisade/palisade/httpapi/internal/blocks"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/fanout"
)

// BlockOp converts a request into the op that adds the block. It refuses force, and invalid values; the problem names the field of the
// body.
func BlockOp(b *wire.BlockRequest) (fsm.AddBlock, *wire.Problem) {
	if b.Force {
		return fsm.AddBlock{}, api.RefuseField("body.force", true, "is not possible here")
	}
	op, p := blocks.AddOp(nil, b)
	if p != nil {
		return op, p
	}
	if refused := op.CheckTreatment(); refused != nil {
		return op, api.Refusal(refused, blocks.AddFields(b))
	}
	return op, nil
}

// EffectOf returns what a block does to a VM, both as a wire.Effect and as English text, such as "mail out closed".
func EffectOf(b *fsm.Block) (wire.Effect, string) {
	return api.EffectOf(b)
}

// ExemptionOf returns an exemption as the API shows it, with its cause in words.
func ExemptionOf(v *fsm.View, e *fsm.Exemption) wire.Exemption {
	return api.WireExemption(v, e)
}

// ETag returns the ETag of a revision, "" for revision 0, which an object has while nothing is set.
func ETag(revision uint64) string {
	return api.ETag(revision)
}

// BillingRateOf returns the limit that is in force.
func BillingRateOf(v *fsm.View) BillingRate {
	return api.BillingRateOf(v)
}

// BlockedByBilling returns, for each caller, the accounts that it has blocked with the reason unpaid in the last hour. former maps VMs
// that changed hands in that hour to their earlier owners; see Past.FormerOwners.
func BlockedByBilling(v *fsm.View, former map[string]string, now time.Time) map[string]map[string]bool {
	return api.BlockedByBilling(v, former, now)
}

// ShowList returns a list as the API shows it, without the outcome of its last load.
func ShowList(v *fsm.View, l *fsm.List) wire.List {
	return api.ShowList(v, l)
}

// NotReady returns a handler that answers every request with a problem, for a node that can't serve the API yet.
func NotReady(why string) http.Handler {
	return api.NotReady(why)
}

// ParsePrefix parses one network in any form that a list may have: an address, a CIDR, a range, or an address with its netmask. A range
// that is not a single prefix is refused, with the prefixes that it consists of. The refusal names the field.
func ParsePrefix(field, s string) (netip.Prefix, *fsm.Error) {
	return api.ParsePrefix(field, s)
}

// Refuse returns the problem with this code and text, for a handler to return as its error.
func Refuse(code wire.Code, format string, args ...any) *wire.Problem {
	return api.Refuse(code, format, args...)
}

// RefuseField returns the problem for an invalid field.
func RefuseField(location string, value any, format string, args ...any) *wire.Problem {
	return api.RefuseField(location, value, format, args...)
}

// Refusal returns the problem for a refusal of the state machine.
func Refusal(e *fsm.Error, fields Fields) *wire.Problem {
	return api.Refusal(e, fields)
}

// Echo shortens a wrong value for the answer. It never returns a whole document.
func Echo(v any) any {
	return api.Echo(v)
}

// UpgradeOf returns how far an upgrade of the fleet is, and when it becomes final by itself. The first release can't read the objects with
// that time, so an upgrade from the first release always waits for an administrator.
func UpgradeOf(v *fsm.View) wire.Upgrade {
	return api.UpgradeOf(v)
}

// AskOne asks one node and waits up to AskTimeout for its answer, which is nil if the node has none. The text of the error continues a
// sentence about the node: "did not answer in time".
func AskOne[Q, A any](ctx context.Context, f Fleet, question fsm.Question[Q, A], q Q, node string) (*A, error) {
	return api.AskOne(ctx, f, question, q, node)
}

// AskOneFor is AskOne for long answers, with a limit of its own.
func AskOneFor[Q, A any](ctx context.Context, f Fleet, limit time.Duration, question fsm.Question[Q, A], q Q, node string) (*A, error) {
	return api.AskOneFor(ctx, f, limit, question, q, node)
}

// AskAll asks all nodes, or only the named one, and waits up to AskTimeout for their answers. Nodes without an answer are returned in
// silent, with the reason: they did not reply, or have no answer to this question.
//
// Deprecated: features in this module use fanout.Ask, after Fleet.OnlyNamed.
func AskAll[Q, A any](ctx context.Context, f Fleet, question fsm.Question[Q, A], q Q, node string) (answers []Answered[A],
	silent []wire.SilentNode, err error) {
	if f, err = f.OnlyNamed(node); err != nil {
		return nil, nil, err
	}
	answered, silent := fanout.Ask(ctx, f, question, q)
	for _, a := range answered {
		answers = append(answers, Answered[A](a))
	}
	return answers, silent, nil
}

// Wrote returns the headers of an answer to a write that gave an object this revision.
func Wrote(res fsm.Result, revision uint64) WriteHeaders {
	return api.Wrote(res, revision)
}

// Paginate returns one page of a sequence of objects. list returns the objects after a name, in order; kind is the same for all pages of
// one sequence.
func Paginate[E, T any](in PageInput, kind string, list func(after string) iter.Seq[E], name func(E) string,
	show func(E) T) (wire.Page[T], error) {
	return api.Paginate(in, kind, list, name, show)
}

// ImpactOf converts the impact of a block for the API.
func ImpactOf(v *fsm.View, i *fsm.Impact) *wire.Impact {
	return api.ImpactOf(v, i)
}

// BodyFault returns the problem for an error of reading a request's body: it was too large or came too slowly. It returns nil for any other
// error.
func BodyFault(err error) *wire.Problem {
	return api.BodyFault(err)
}

// Detail returns a VMDetail whose document comes from describe, which returns nil if the feature has nothing to say about a VM. The
// functions in legacy copy the document into fields that the answer had before it had details.
func Detail[T any](describe func(ctx context.Context, f Fleet, vm *fsm.VM) *T, legacy ...func(out *wire.VM, document *T)) *VMDetail {
	return api.Detail(describe, legacy...)
}

// ScreenCodes checks the one-time code in an op before the leader appends it to the log, and removes the secrets from the op. instead is
// the op to append, nil if op needs no change. refused says why op is refused. err means that this node can't decide.
func ScreenCodes(v *fsm.View, secrets Secrets, now time.Time, op fsm.Op) (instead fsm.Op, refused *fsm.Error, err error) {
	return access.ScreenCodes(v, secrets, now, op)
}

// NewToken returns the text of a new token, and its hash for the fleet (fsm.CreateToken). The text has 256 random bits, so SHA-256 is
// enough against guessing.
func NewToken() (text string, hash [sha256.Size]byte) {
	return access.NewToken()
}
