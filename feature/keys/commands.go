package keys

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/lockout"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/loop"
)

type commands struct {
	Show   showCmd   `cmd:"" default:"1" help:"Show how far a rotation is, and which secrets you must change."`
	Rotate rotateCmd `cmd:"" help:"Replace every key that a voter's disk holds. All signed URLs of customers stop working."`
}

type showCmd struct{}

func (*showCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, "/v1/keys", nil, func(s *keyStatus) error { return printStatus(t, s) })
}

type rotateCmd struct {
	Again bool          `help:"Start over, also if a rotation is under way."`
	Wait  time.Duration `default:"2m" help:"Fail if it has not finished by then; the leader continues anyway. 0s only begins it."`
	lockout.Flags
}

func (c *rotateCmd) warning(ctx context.Context, t console.Terminal) ([]string, error) {
	var status keyStatus
	if t.Get(ctx, "/v1/keys", nil, &status) == nil && status.resumes(c.Again) {
		return nil, nil
	}
	return lockout.ByNewCA(ctx, t)
}

func (c *rotateCmd) Run(ctx context.Context, t console.Terminal) error {
	warning, err := c.warning(ctx, t)
	if proceed, err := c.Proceed(ctx, t, warning, err); !proceed {
		return err
	}
	var begun keyRotation
	if err := t.Send(ctx, http.MethodPost, "/v1/keys/rotate", rotationRequest{Again: c.Again}, &begun); err != nil {
		return err
	}
	if begun.Resumed {
		t.Note("Rotation %d is already under way.\n", begun.Generation)
	}
	status, err := c.await(ctx, t)
	if err != nil {
		return fmt.Errorf("the rotation has begun and continues, see palisade keys show: %w", err)
	}
	if err := printStatus(t, status); err != nil {
		return err
	}
	if status.Done {
		t.Note("\nNow make a backup, and give API clients the new CA: palisade keys ca show --pem\n")
	} else if c.Wait > 0 {
		return errors.New("the rotation has not finished; it continues by itself, see palisade keys show")
	}
	return nil
}

// await returns the last status. It outlasts errors, because the leader may change meanwhile.
func (c *rotateCmd) await(ctx context.Context, t console.Terminal) (*keyStatus, error) {
	for deadline := time.Now().Add(c.Wait); ; {
		var status keyStatus
		err := t.Get(ctx, "/v1/keys", nil, &status)
		if status.Done || !time.Now().Before(deadline) || !loop.Sleep(ctx, 500*time.Millisecond) {
			return &status, err
		}
	}
}

func printStatus(t console.Terminal, s *keyStatus) error {
	if t.JSON() {
		return t.PrintJSON(s)
	}
	var b strings.Builder
	if s.Generation == 0 {
		b.WriteString("The fleet has its first seal key.\n")
	} else {
		fmt.Fprintf(&b, "Rotation %d began at %s.\n", s.Generation, s.RotatedAt.UTC().Format("2006-01-02 15:04 MST"))
	}
	for _, key := range s.Keys {
		if key.Waiting == "" {
			fmt.Fprintf(&b, "  replaced  %s\n", key.Name)
		} else {
			fmt.Fprintf(&b, "  WAITING   %s: for %s\n", key.Name, key.Waiting)
		}
	}
	if len(s.Change) > 0 {
		b.WriteString("\nIf a disk or backup is in other hands, change these yourself:\n")
	}
	for _, secret := range s.Change {
		note := ""
		if !secret.Tracked {
			note = " (always listed)"
		}
		fmt.Fprintf(&b, "  %s%s: %s\n      %s\n", secret.What, note, strings.Join(secret.Names, ", "), secret.Advice)
	}
	if len(s.RetiredSince) > 0 {
		fmt.Fprintf(&b, "\nThese retired nodes may have had the current keys: %s. If a disk is lost, run palisade keys rotate.\n",
			strings.Join(s.RetiredSince, ", "))
	}
	return t.PrintText(b.String())
}
