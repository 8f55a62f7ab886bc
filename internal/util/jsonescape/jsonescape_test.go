package jsonescape

import (
	"bytes"
	"encoding/json"
	"testing"
)

func TestEscapesKeepTheMeaningAndCanBeUndone(t *testing.T) {
	parts := []string{"", "é", `\\`, `\"`, `\u001b`, "u009b", "\u009b", "\u202e", "\u2028"}
	n := len(parts)
	for i := range n * n * n * n {
		document := []byte(`"` + parts[i%n] + parts[i/n%n] + parts[i/n/n%n] + parts[i/n/n/n] + `"`)
		var escaped bytes.Buffer
		if _, err := (Writer{&escaped}).Write(document); err != nil {
			t.Fatal(err)
		}
		var got, want string
		if json.Unmarshal(document, &want) != nil || json.Unmarshal(escaped.Bytes(), &got) != nil || got != want ||
			bytes.ContainsAny(escaped.Bytes(), "\u009b\u202e\u2028") || !bytes.Equal(Undo(escaped.Bytes()), document) {
			t.Fatalf("%q becomes %q, and then %q", document, &escaped, Undo(escaped.Bytes()))
		}
	}
}
