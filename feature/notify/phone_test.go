package notify

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/feature/notify/channel"
)

// gammu-smsd takes the number from the file's name, whose fields are separated by underscores.
func TestOnlyAWellFormedNameReachesThePhonesOutbox(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // so that Send does not wait for the phone
	for _, c := range []struct {
		to, id, answer string
		files          int
	}{
		{"+4915112345678", "m1", "has not sent it yet", 1},
		{"+49151_2345678", "m1", "is not a phone number", 0},
		{"+4915112345678", "m_1", "is not a phone number", 0},
		{"+4915112345678", "m/1", "is not a phone number", 0},
	} {
		p := phone{dir: t.TempDir()}
		if err := os.Mkdir(filepath.Join(p.dir, outbox), 0o700); err != nil {
			t.Fatal(err)
		}
		answer := p.Answer(ctx, channel.Message{To: c.to, ID: c.id, Text: "hello"})
		files, err := os.ReadDir(filepath.Join(p.dir, outbox))
		if err != nil || len(files) != c.files || !strings.Contains(answer.Error, c.answer) {
			t.Errorf("%s to %s: %q and the files %v, %v; want %q and %d", c.id, c.to, answer.Error, files, err, c.answer, c.files)
		}
	}
}
