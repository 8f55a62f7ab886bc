package fsm

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
)

// ObjectProfile is the kind of the objects that hold customers' personal data. Only the object itself has the values, so deleting it
// erases them from the state. Its events, results and audit records outlive it, and get only the fields "account" and "changed".
const ObjectProfile = "account-profile"

// ObjectAppFile is the kind of the objects that hold the encrypted files of apps. No reader of events, results and audit records can
// decrypt them, so these get only the size and the hash of data that is longer than shortAppFile.
const (
	ObjectAppFile = "app_file"
	shortAppFile  = 256
)

// redacted returns the object as events, results and audit records have it.
func (s *state) redacted(o *Object) *Object {
	var data string
	switch {
	case o.Kind == ObjectProfile:
		data = redactData(o.Kind, o.Data)
	case o.Kind == ObjectAppFile && len(o.Data) > shortAppFile && !s.before(appFilesAnnounced):
		data = fmt.Sprintf(`{"bytes":%d,"sha256":"%x"}`, len(o.Data), sha256.Sum256([]byte(o.Data)))
	default:
		return o
	}
	out := *o
	out.Data = data
	return &out
}

func redactData(kind, data string) string {
	if kind != ObjectProfile {
		return data
	}
	var kept struct {
		Account json.RawMessage `json:"account,omitempty"`
		Changed json.RawMessage `json:"changed,omitempty"`
	}
	if json.Unmarshal([]byte(data), &kept) != nil {
		return "{}"
	}
	out, _ := json.Marshal(kept) // it was decoded from JSON
	return string(out)
}
