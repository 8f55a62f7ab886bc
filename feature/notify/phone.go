package notify

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
	"time"
	"unicode/utf16"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/notify/channel"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/loop"
)

// phone sends SMS through gammu-smsd. With "service = files" in its config, that program sends each file that appears in its outbox.
type phone struct{ dir string }

// askPhone asks a node to send an SMS by its phone.
const askPhone fsm.Question[channel.Message, phoneAnswer] = "notify_phone"

type phoneAnswer struct{ Answer, Error string }

const (
	phoneTimeout = 25 * time.Second       // a phone takes some seconds for each part
	phoneLook    = 200 * time.Millisecond // between two looks at the folders
	outbox       = "outbox"
	sentBox      = "sent"
	errorBox     = "error"
)

// Answer answers askPhone.
func (p *phone) Answer(ctx context.Context, m channel.Message) *phoneAnswer {
	answer, err := p.Send(ctx, m)
	if err != nil {
		return &phoneAnswer{Error: err.Error()}
	}
	return &phoneAnswer{Answer: answer}
}

// Send puts an SMS into the outbox and waits until gammu-smsd has moved it. The name of the file follows from the message: a message that
// is there already, because another leader or an earlier attempt put it there, is not sent twice.
func (p *phone) Send(ctx context.Context, m channel.Message) (answer string, err error) {
	ctx, cancel := context.WithTimeout(ctx, phoneTimeout)
	defer cancel()
	if strings.Trim(m.To, "+0123456789") != "" || strings.ContainsAny(m.ID, "/_") {
		return "", fmt.Errorf("%q is not a phone number", m.To)
	}
	dir, err := os.OpenRoot(p.dir)
	if err != nil {
		return "", fmt.Errorf("the folder of gammu-smsd: %w", err)
	}
	defer func() { _ = dir.Close() }()
	name := fmt.Sprintf("OUTA%s_00_%s_%s.txt", m.At.UTC().Format("20060102_150405"), m.To, m.ID)
	in := func(box string) bool { _, err := dir.Stat(path.Join(box, name)); return err == nil }
	if !in(sentBox) && !in(outbox) {
		if err := dir.Remove(path.Join(errorBox, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		// gammu-smsd reads a file as soon as it sees one whose name begins with OUT. So the text is first written under another name.
		part := path.Join(outbox, "new-"+name)
		if err := dir.WriteFile(part, utf16Text(m.Text), 0o600); err != nil {
			return "", err
		}
		if err := dir.Chmod(part, 0o644); err != nil { // whatever the umask is: gammu-smsd runs as another user
			return "", err
		}
		if err := dir.Rename(part, path.Join(outbox, name)); err != nil {
			return "", err
		}
	}
	for {
		switch {
		case in(sentBox):
			return "sent by the phone", nil
		case in(errorBox):
			return "", errors.New("the phone could not send it: see the log of gammu-smsd")
		}
		if !loop.Sleep(ctx, phoneLook) {
			return "", errors.New("the phone has not sent it yet: see whether gammu-smsd runs")
		}
	}
}

// distantPhone is the phone at another node.
type distantPhone struct {
	feature.Node
	at string
}

// Send implements channel.Channel. It returns when the phone has sent the message.
func (p *distantPhone) Send(ctx context.Context, m channel.Message) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, channel.Timeout)
	defer cancel()
	report, err := p.Ask(ctx, p.at, askPhone.Ask(m))
	if err != nil {
		return "", fmt.Errorf("the node with the phone does not answer: %w", err)
	}
	answer := askPhone.Answer(&report)
	switch {
	case answer == nil:
		return "", fmt.Errorf("%s can't send SMS: its agent has another version", p.at)
	case answer.Error != "":
		return "", errors.New(answer.Error)
	}
	return answer.Answer, nil
}

// utf16Text returns a text in UTF-16 with a byte order mark. Without the mark, gammu-smsd reads a text in the encoding of its locale.
func utf16Text(s string) []byte {
	out := []byte{0xff, 0xfe}
	for _, u := range utf16.Encode([]rune(s)) {
		out = append(out, byte(u), byte(u>>8))
	}
	return out
}
