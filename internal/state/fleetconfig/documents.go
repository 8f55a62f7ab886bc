// Package fleetconfig reads and writes the fleet's configuration file, and has the documents that the command line, the API and the leader
// exchange about it. httpapi/internal/config compares such a file with the fleet and applies it.
package fleetconfig

import (
	"bytes"
	"encoding/json"
	"strings"
)

// Location is the beginning of the locations in a problem about a file. The path of a table or key follows, joined by dots.
const Location = "body.config."

// ConfigRequest is the body of POST /v1/config/diff and /v1/config/apply.
type ConfigRequest struct {
	Config    map[string]json.RawMessage `json:"config" doc:"The sections of the file, with secrets in the place of their references"`
	Prune     bool                       `json:"prune,omitempty" doc:"Also delete what the file does not have"`
	Overwrite bool                       `json:"overwrite,omitempty" doc:"Also undo changes that were made outside the file"`
	Force     bool                       `json:"force,omitempty" doc:"Allow blocks that are wider than the settings allow, or that cut off an administrator"`
	Plan      string                     `json:"plan,omitempty" maxLength:"64" doc:"The id of a diff: make exactly its changes, including those with conflicts, or none"`
}

// ConfigExport is the body of GET /v1/config.
type ConfigExport struct {
	Config map[string]json.RawMessage `json:"config" doc:"The sections, with masked secrets"`
	Tables []ConfigTable              `json:"tables" nullable:"false" doc:"The entries in the order of the file"`
}

// ConfigTable names an entry.
type ConfigTable struct {
	Section string   `json:"section" example:"policies"`
	Name    string   `json:"name,omitempty" doc:"Missing if the section is one table of settings"`
	Secrets []string `json:"secrets,omitempty" nullable:"false" doc:"The keys that have secrets"`
}

// Path returns the section and the name, joined by a dot.
func (t ConfigTable) Path() string {
	if t.Name == "" {
		return t.Section
	}
	return t.Section + "." + t.Name
}

// Header returns the table's TOML header, such as [policies.spam].
func (t ConfigTable) Header() string {
	if t.Name == "" {
		return "[" + formatKey(t.Section) + "]"
	}
	return "[" + formatKey(t.Section) + "." + formatKey(t.Name) + "]"
}

// The actions of a ConfigChange.
const (
	Create = "create"
	Update = "update"
	Delete = "delete"
)

// ConfigPlan says what applying a file would change, or has changed.
type ConfigPlan struct {
	ID          string         `json:"id" doc:"Differs whenever the changes do"`
	Changes     []ConfigChange `json:"changes" nullable:"false"`
	Unlisted    []ConfigTable  `json:"unlisted" nullable:"false" doc:"Entries that the file does not have, and that prune would delete"`
	Unconfirmed []string       `json:"unconfirmed,omitempty" nullable:"false" doc:"Live nodes that did not confirm the new blocks in time"`
}

// ConfigChange is the change of one entry.
type ConfigChange struct {
	ConfigTable
	Action        string      `json:"action" enum:"create,update,delete"`
	Keys          []ConfigKey `json:"keys" nullable:"false"`
	SecretChanged bool        `json:"secret_changed,omitempty"`
	Conflict      string      `json:"conflict,omitempty" doc:"Set if this undoes a change that was made outside the file"`
}

// ConfigKey is the change of one key.
type ConfigKey struct {
	Key string `json:"key"`
	Old string `json:"old,omitempty" doc:"As TOML; missing if the key is new"`
	New string `json:"new,omitempty" doc:"As TOML; missing if the key is removed"`
}

// Values are the keys of a table as encoding/json decodes them, with each number as a json.Number.
type Values = map[string]any

// ValuesOf returns the fields of v's JSON; nil if that is not an object.
func ValuesOf(v any) (values Values) {
	data, err := json.Marshal(v)
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	if err != nil || d.Decode(&values) != nil {
		return nil
	}
	return values
}

// Masked reports whether a value has the placeholder with which the API hides secrets.
func Masked(value any) bool {
	text, _ := value.(string)
	return strings.Contains(text, "xxxxx")
}
