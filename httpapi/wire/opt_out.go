package wire

import "encoding/json"

// In some fields of requests, false is not the same as no value. Go can't say that with one bool, so each has a second field for false.

// optional returns the value to send, nil for none. If both fields are set, true wins.
func optional(isTrue, isFalse bool) *bool {
	if isTrue || isFalse {
		return &isTrue
	}
	return nil
}

// split is the inverse of optional.
func split(value *bool) (isTrue, isFalse bool) {
	if value == nil {
		return false, false
	}
	return *value, !*value
}

type listSourceFields ListSourceRequest // without its methods

type listSourceJSON struct {
	listSourceFields
	OutsideOnly *bool `json:"outside_only,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (r ListSourceRequest) MarshalJSON() ([]byte, error) {
	return json.Marshal(listSourceJSON{listSourceFields(r), optional(r.OutsideOnly, r.IncludeInside)})
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *ListSourceRequest) UnmarshalJSON(data []byte) error {
	doc := listSourceJSON{listSourceFields(*r), optional(r.OutsideOnly, r.IncludeInside)}
	if err := json.Unmarshal(data, &doc); err != nil {
		return err
	}
	*r = ListSourceRequest(doc.listSourceFields)
	r.OutsideOnly, r.IncludeInside = split(doc.OutsideOnly)
	return nil
}

type blockFields BlockRequest // without its methods

type blockJSON struct {
	blockFields
	WhileHeld *bool `json:"while_held,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (r BlockRequest) MarshalJSON() ([]byte, error) {
	return json.Marshal(blockJSON{blockFields(r), optional(r.WhileHeld, r.KeepOnAddress)})
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *BlockRequest) UnmarshalJSON(data []byte) error {
	doc := blockJSON{blockFields(*r), optional(r.WhileHeld, r.KeepOnAddress)}
	if err := json.Unmarshal(data, &doc); err != nil {
		return err
	}
	*r = BlockRequest(doc.blockFields)
	r.WhileHeld, r.KeepOnAddress = split(doc.WhileHeld)
	return nil
}
