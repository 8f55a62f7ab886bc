// Package postfixtest runs Debian's Postfix with a configuration, a queue and mailboxes of its own, and leaves the system's alone. It
// needs root.
package postfixtest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/mail"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// Dir returns a new folder that the system users of mail servers can enter, unlike one of t.TempDir. It is removed when the test ends.
func Dir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/var/tmp", "palisade-post-") //nolint:usetesting // other users have to get into it
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// Server is a mail server for example.com.
type Server struct {
	Dir      string // made by Dir
	Address  string // with the port
	Settings string // lines of main.cf, besides those that Start writes
	// Command returns a command that runs in the network namespace of Address.
	Command func(ctx context.Context, argv ...string) (*exec.Cmd, error)
}

// Start starts the server. It ends with the test.
func (s *Server) Start(t testing.TB) {
	t.Helper()
	testenv.NeedRoot(t)
	main := fmt.Sprintf(`compatibility_level = 3.6
queue_directory = %[1]s/spool
data_directory = %[1]s/data
maillog_file = %[1]s/data/log
maillog_file_prefixes = %[1]s
inet_interfaces = all
inet_protocols = ipv4
myhostname = mail.example.org
mydestination =
virtual_mailbox_domains = example.com
virtual_mailbox_base = %[1]s/mail
virtual_uid_maps = static:65534
virtual_gid_maps = static:65534
smtpd_relay_restrictions = reject_unauth_destination
%[2]s
`, s.Dir, s.Settings)
	//nolint:dupword // columns of a table
	master := s.Address + ` inet n - n - - smtpd
postlog unix-dgram n - n - 1 postlogd
pickup unix n - n 60 1 pickup
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
trace unix - - n - 0 bounce
verify unix - - n - 1 verify
proxymap unix - - n - - proxymap
error unix - - n - - error
retry unix - - n - - error
virtual unix - n n - - virtual
local unix - n n - - local
anvil unix - - n - 1 anvil
tlsmgr unix - - n 1000? 1 tlsmgr
`
	conf, nobody := filepath.Join(s.Dir, "conf"), 65534
	postfix, err := user.Lookup("postfix")
	if err != nil {
		t.Fatal(err)
	}
	id, err := strconv.Atoi(postfix.Uid)
	for _, sub := range []string{"conf", "data", "mail", "spool"} {
		err = errors.Join(err, os.MkdirAll(filepath.Join(s.Dir, sub), 0o755))
	}
	err = errors.Join(err,
		os.WriteFile(filepath.Join(conf, "main.cf"), []byte(main), 0o644), os.WriteFile(filepath.Join(conf, "master.cf"), []byte(master), 0o644),
		os.Chown(filepath.Join(s.Dir, "mail"), nobody, nobody), os.Chown(filepath.Join(s.Dir, "data"), id, -1))
	if err != nil {
		t.Fatal(err)
	}
	check, err := s.Command(t.Context(), "postfix", "-c", conf, "check") // it also makes the folders of the queue
	if err != nil {
		t.Fatal(err)
	}
	if out, err := check.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	cmd, err := s.Command(context.WithoutCancel(t.Context()), "/usr/lib/postfix/sbin/master", "-c", conf, "-d")
	if err != nil {
		t.Fatal(err)
	}
	nstest.Run(t, cmd)
}

// Mails returns the subjects of all e-mails in the mailbox "all". virtual_mailbox_maps in Settings must deliver to it.
func (s *Server) Mails(t testing.TB) (subjects []string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(s.Dir, "mail/all/new/*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		m, err := mail.ReadMessage(f)
		if err != nil {
			t.Fatal(err)
		}
		subject, err := new(mime.WordDecoder).DecodeHeader(m.Header.Get("Subject"))
		body, rerr := io.ReadAll(m.Body)
		if err = errors.Join(err, rerr, f.Close()); err != nil || len(body) == 0 || len(m.Header["Bcc"]) > 0 {
			t.Errorf("%v: %v\n%s", err, m.Header, body)
		}
		subjects = append(subjects, subject)
	}
	return subjects
}
