package files

import (
	"encoding/json"
	"maps"
	"os"
	"reflect"
	"strings"
)

// ReplaceJSON replaces a file by a struct as JSON. Fields of the old file that the struct does not have are kept: a newer build has written
// them, and needs them when it is installed again.
func ReplaceJSON(path string, v any) error {
	old, _ := os.ReadFile(path) // a file that can't be read is replaced as a whole
	data, err := MergeJSON(old, v)
	if err != nil {
		return err
	}
	return ReplaceBytes(path, data)
}

// MergeJSON returns what ReplaceJSON writes into a file with the content old.
func MergeJSON(old []byte, v any) ([]byte, error) {
	data, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	var out map[string]json.RawMessage
	if json.Unmarshal(old, &out) != nil || out == nil {
		out = map[string]json.RawMessage{} // there is no old file, or it is damaged and replaced as a whole
	}
	for _, f := range reflect.VisibleFields(reflect.Indirect(reflect.ValueOf(v)).Type()) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		delete(out, name)
	}
	known := map[string]json.RawMessage{}
	if err := json.Unmarshal(data, &known); err != nil {
		return nil, err
	}
	maps.Copy(out, known)
	return json.MarshalIndent(out, "", " ")
}
