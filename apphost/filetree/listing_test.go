package filetree

import (
	"strings"
	"testing"
)

func TestDecodeRefusesTooManyLines(t *testing.T) {
	const text = "in \"/www\"\nfolder \"a\"\nfolder \"b\"\n"
	if _, err := decode(strings.NewReader(text), 3); err != nil {
		t.Errorf("at the limit: %v", err)
	}
	if _, err := decode(strings.NewReader(text), 2); err == nil {
		t.Error("over the limit, there is no error")
	}
}
