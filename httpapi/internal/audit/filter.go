package audit

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/lookup"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/bans"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

const (
	anonymous = "anonymous"                     // the name for the actor of refused logins
	byRoot    = `"actor":"` + actors.Root + `"` // as a stored record has it
)

// FilterInput has the parameters that select records, in the list and in the export.
type FilterInput struct {
	Actor   string    `query:"actor" maxLength:"255" doc:"Only records of this actor, as in user:ann, ann or root; me stands for the caller itself"`
	Object  string    `query:"object" maxLength:"255" doc:"Only records about the object, VM, account, address or user with this id or name"`
	Action  string    `query:"action" maxLength:"128" doc:"Only records of this action, or of all actions that begin with it and a dot. A colon adds the change, or an object's kind or id, as in user.put:password or object.put:quota" example:"block.add"`
	Outcome string    `query:"outcome" maxLength:"64" doc:"Only records with this outcome: done, or the code of a refusal"`
	Search  string    `query:"search" maxLength:"255" doc:"Only records that contain this text, or are about the VM with this name or address"`
	Terms   string    `query:"terms" maxLength:"8000" doc:"Only records that match each line. A line has the beginning of a word in the record, or in the name of its VM or account. Alternatives follow after tabs: a text of the stored record, or action= with a value of that parameter, and then +new or +old if the object must not or must have existed"`
	Origin  string    `query:"origin" enum:"people,system" doc:"people: only records of people and their programs, and logins; system: only what nodes, policies, quotas and schedules did, and the bookkeeping of syncs"`
	Since   time.Time `query:"since" doc:"Only records from this time on"`
	Until   time.Time `query:"until" doc:"Only records before this time"`

	Ban bans.Filter `query:"ban" enum:"true,false" doc:"true: only bans; false: everything else"`
}

// skips reports whether the parameters origin and ban exclude a line of the audit log. It does not decode the line.
func (in *FilterInput) skips(line []byte) bool {
	if in.Origin != "" && isByPeople(line) != (in.Origin == "people") {
		return true
	}
	if in.Ban == "" {
		return false
	}
	_, isBan := bans.InRecord(line)
	return !in.Ban.Selects(isBan)
}

// filter is a FilterInput whose names were looked up.
type filter struct {
	FilterInput
	search  []string // texts in lower case; a record must have one of them, if there are any
	objects []string // ids; a record must be about one of them, if there are any
	byName  bool     // the state has nothing that Object stands for, so the names in records count too
	terms   []term
	quick   prefilter
	lowered []byte // lower's buffer
}

func newFilter(ctx context.Context, v *fsm.View, in *FilterInput) (filter, error) {
	f := filter{FilterInput: *in, search: auditTerms(ctx, v, in.Search)}
	f.Actor = api.CallerOf(ctx).Named(in.Actor)
	switch p := lookup.Prefix(in.Object); {
	case in.Object == "":
	case p.IsValid():
		f.objects = []string{in.Object, p.String()}
	case isID(v, in.Object):
		f.objects = []string{in.Object}
	default:
		ids, err := idsNamed(ctx, v, in.Object)
		if err != nil {
			return f, err
		}
		f.objects, f.byName = append([]string{in.Object}, ids...), len(ids) == 0
	}
	f.quick = newPrefilter(&f)
	var err error
	f.terms, err = parseTerms(ctx, v, in.Terms)
	return f, err
}

// read decodes a line of the audit log, and reports whether it matches the filter. If it does not match, r may contain only the
// record's number. The parameters origin and ban are not checked here; the caller checks them with skips.
func (f *filter) read(line []byte) (r wire.AuditRecord, match bool, err error) {
	if !f.mayMatch(line) {
		before, err := fsm.AuditFrom(line)
		return wire.AuditRecord{Seq: before.Seq + 1}, false, err
	}
	if err := json.Unmarshal(line, &r); err != nil {
		return r, false, err
	}
	r.Change = userChange(&r)
	switch {
	case r.Time.Before(f.Since), !f.Until.IsZero() && !r.Time.Before(f.Until):
		return r, false, nil
	case f.Outcome != "" && f.Outcome != r.Outcome:
		return r, false, nil
	}
	missing := func(t term) bool { return !t.hasAction(&r) && !t.isIn(f.lowered) }
	return r, f.hasActor(&r) && hasAction(&r, f.Action) && f.hasObject(&r) && !slices.ContainsFunc(f.terms, missing), nil
}

func (f *filter) hasActor(r *wire.AuditRecord) bool {
	if f.Actor == "" {
		return true
	}
	if isRefusedLogins(r) { // its stored actor is only the node that has counted them
		return strings.EqualFold(f.Actor, anonymous)
	}
	return actors.IsCalled(r.Actor, f.Actor) || strings.EqualFold(r.ActorName, f.Actor)
}

// hasAction reports whether a value of the parameter action selects a record.
func hasAction(r *wire.AuditRecord, wanted string) bool {
	action, detail, _ := strings.Cut(wanted, ":")
	group, _, _ := strings.Cut(r.Action, ".")
	kind, id, _ := strings.Cut(r.Object, "/")
	if action != "" && action != r.Action && action != group {
		return false
	}
	return detail == "" || slices.Contains([]string{r.Change, kind, id}, detail)
}

// mayMatch applies the checks that need no decoding.
func (f *filter) mayMatch(line []byte) bool {
	if len(f.search)+len(f.terms)+len(f.quick) == 0 {
		return true
	}
	f.lower(line)
	has := func(text string) bool { return bytes.Contains(f.lowered, []byte(text)) }
	missing := func(t term) bool { return !slices.ContainsFunc(t.actionFields, has) && !t.isIn(f.lowered) }
	return !f.quick.rejects(f.lowered) && (len(f.search) == 0 || slices.ContainsFunc(f.search, has)) &&
		!slices.ContainsFunc(f.terms, missing)
}

// lower sets f.lowered to a line in lower case.
func (f *filter) lower(line []byte) {
	// The hash of the line before is left out, because it can contain a short text such as "db" by chance.
	const hashField, hashLength = `"prev":"`, 2 * sha256.Size
	f.lowered = append(f.lowered[:0], line...)
	if at := bytes.Index(line, []byte(hashField)) + len(hashField); at >= len(hashField) && at+hashLength <= len(line) {
		f.lowered = slices.Delete(f.lowered, at, at+hashLength)
	}
	f.lowered = lowerInPlace(f.lowered)
}

// lowerInPlace is like bytes.ToLower, but may overwrite the text.
func lowerInPlace(text []byte) []byte {
	for i, c := range text {
		if c >= utf8.RuneSelf {
			return bytes.ToLower(text)
		}
		if 'A' <= c && c <= 'Z' {
			text[i] += 'a' - 'A'
		}
	}
	return text
}

func (f *filter) hasObject(r *wire.AuditRecord) bool {
	if len(f.objects) == 0 {
		return true
	}
	ids, names := subjectsOf(r)
	return f.byName && slices.Contains(names, f.Object) ||
		slices.ContainsFunc(ids, func(id string) bool { return slices.Contains(f.objects, id) })
}

// skipOlder returns the number of a record after which the filter's period begins, without reading the whole log. A wrong clock can make
// times too late, but not too early, so no record before an older one is in the period.
func (f *filter) skipOlder(ctx context.Context, log api.Audit, head uint64) (after uint64, err error) {
	for !f.Since.IsZero() && after < head {
		middle := after + (head-after)/2
		var next wire.AuditRecord
		if err := log.Read(ctx, middle, func(line []byte) bool {
			_ = json.Unmarshal(line, &next) // a damaged line only makes the caller read more
			return false
		}); err != nil {
			return 0, err
		}
		if next.Seq > middle && next.Time.Before(f.Since) {
			after = next.Seq
		} else {
			head = middle
		}
	}
	return after, nil
}

// auditTerms returns the texts to search for: a record matches if it has one of them. Records of blocks name a VM by its id, while people
// search for its name or address.
func auditTerms(ctx context.Context, v *fsm.View, search string) []string {
	text := lookup.Text(search)
	if text == "" {
		return nil
	}
	terms := []string{text}
	if text == actors.RootName {
		terms = append(terms, byRoot)
	}
	if p := lookup.Prefix(text); p.IsValid() {
		for vm := range v.VMsWithin(p) {
			terms = append(terms, `"`+strings.ToLower(vm.ID)+`"`)
		}
	}
	if vm, refused := v.ResolveVM("search", search); refused == nil {
		terms = append(terms, `"`+strings.ToLower(vm.ID)+`"`)
	}
	for _, account := range shared.AccountsNamed(v, text, api.ReadsEmail(ctx)) {
		id := strings.ToLower(account)
		terms = append(terms, `"`+id+`"`, `\"`+id+`\"`) // the second form is in the data of objects
	}
	return terms
}
