package blocks

import (
	"bytes"
	"io"
	"testing"
	"testing/iotest"
)

func TestPartsReturnWhatWasWritten(t *testing.T) {
	var p parts
	want := bytes.Repeat([]byte("0123456789"), partBytes/4)
	for rest := want; len(rest) > 0; {
		n := min(len(rest), 100_003)
		if _, err := p.Write(rest[:n]); err != nil {
			t.Fatal(err)
		}
		rest = rest[n:]
	}
	if err := iotest.TestReader(&p, want); err != nil {
		t.Error(err)
	}
	if _, err := p.Write([]byte("more")); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(&p); err != nil || string(got) != "more" {
		t.Errorf("then %q, %v", got, err)
	}
}
