package fsm

import "encoding/json"

// ObjectProfile is the kind of the objects that hold customers' personal data. Only the object itself has the values, so deleting it
// erases them from the state. Its events, results and audit records outlive it, and get only the fields "account" and "changed".
const ObjectProfile = "account-profile"

// redacted returns the object without personal data.
func (o *Object) redacted() *Object {
	if o.Kind != ObjectProfile {
		return o
	}
	out := *o
	out.Data = redactData(o.Kind, o.Data)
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
