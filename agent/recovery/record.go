package recovery

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// record is one version of a feature's object. It has the fields as JSON, so that those of later releases are compared and kept too.
type record struct {
	*fsm.Object
	kind   *objects.Info
	owner  objects.Owner
	fields map[string]json.RawMessage
}

// readRecord returns nil if the view lacks the object, or if its data is not a JSON object. Features skip such data, too.
func readRecord(v *fsm.View, kind *objects.Info, id string) *record {
	o, known := kind.Object(v, id)
	r := &record{Object: o, kind: kind}
	if !known || json.Unmarshal([]byte(o.Data), &r.fields) != nil || r.fields == nil {
		return nil
	}
	r.owner = kind.Owner(o)
	if app, ok := shared.Apps.Get(v, r.owner.App); ok {
		r.owner.Account = app.Account
	}
	return r
}

func (r *record) title() string { return r.kind.Restore.Title(r.ID, r.Object, r.owner) }

// changedFields returns the fields in which the backup's version differs, except for bookkeeping.
func (r *record) changedFields(backup *record) (changed []string) {
	rules := r.kind.Restore.Rules
	all := maps.Clone(r.fields)
	maps.Copy(all, backup.fields)
	for name := range all {
		ignored := slices.Contains(rules.Ignored, name) || slices.Contains(rules.FromBackup, name)
		counts := slices.Contains(rules.Compared, name) || len(rules.Compared) == 0 && !ignored
		if counts && !bytes.Equal(r.fields[name], backup.fields[name]) {
			changed = append(changed, name)
		}
	}
	return changed
}

// describeChanges returns the end of the sentence about a loss; "" if the kind gives no details.
func (r *record) describeChanges(backup *record) string {
	if describe := r.kind.Restore.Changes; describe != nil {
		if changes := describe(r.Object, backup.Object, r.changedFields(backup)); len(changes) > 0 {
			return ": " + strings.Join(changes, ", ")
		}
	}
	return ""
}

// carryOver returns the op that replaces the backup's version.
func (r *record) carryOver(backup *record) fsm.Op {
	fields := maps.Clone(r.fields)
	for _, name := range r.kind.Restore.Rules.FromBackup {
		delete(fields, name)
		if value, has := backup.fields[name]; has {
			fields[name] = value
		}
	}
	return r.put(r.ID, fields)
}

func (r *record) put(id string, fields map[string]json.RawMessage) fsm.Op {
	data, _ := json.Marshal(fields) // they were decoded from JSON
	return fsm.PutObject{Kind: r.Kind, ID: id, Data: string(data)}
}
