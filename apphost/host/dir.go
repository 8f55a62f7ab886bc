package host

import (
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/internal/util/files"
	"github.com/palisade/palisade/internal/util/loop"
)

// dir is the folder where a host keeps everything. Other users can enter it (x) but not list it: a container's root, which is an
// unprivileged user on the host, must get to the container's files.
type dir string

const (
	folderMode = 0o711
)

// membership is what a host stores about itself and its fleet. It is first saved before the host asks to join.
type membership struct {
	hostapi.Access

	Host  string `json:"host"`
	Role  string `json:"role"`
	Key   []byte `json:"private_key"` // decrypts what the fleet encrypts for this host
	Ready bool   `json:"ready"`       // the fleet has admitted this host

	Offer hostapi.Offer `json:"offer"` // with which it has joined
}

// reserveFile takes up a little space, which the owner's commands get when the disk is full.
const reserveFile = "reserve"

// reserve makes the reserve file if it is missing and the disk has room for it.
func (d dir) reserve() {
	if _, err := os.Stat(d.file(reserveFile)); errors.Is(err, os.ErrNotExist) {
		content := make([]byte, 256<<10)
		_, _ = rand.Read(content) // some file systems compress
		_ = files.ReplaceBytes(d.file(reserveFile), content)
	}
}

func (d dir) file(name string) string { return filepath.Join(string(d), name) }

func (d dir) make() error {
	for _, f := range []string{string(d), d.file("places"), d.file("images")} {
		if err := os.MkdirAll(f, folderMode); err != nil {
			return err
		}
		if err := os.Chmod(f, folderMode); err != nil {
			return err
		}
	}
	return nil
}

var errNoHost = errors.New(`this machine has not joined a fleet; "palisade host join TOKEN" does that, ` +
	`and an admin of the fleet makes the token with "palisade host invite"`)

func (d dir) membership() (membership, error) {
	m := membership{}
	b, err := os.ReadFile(d.file("membership.json"))
	if errors.Is(err, os.ErrPermission) {
		return m, errors.New("run this as root")
	}
	if errors.Is(err, os.ErrNotExist) {
		return m, errNoHost
	}
	if err == nil {
		err = json.Unmarshal(b, &m)
	}
	if err != nil {
		return m, fmt.Errorf("read this host's membership: %w", err)
	}
	return m, nil
}

func (d dir) save(name string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return files.ReplaceBytes(d.file(name), b)
}

// lock makes sure that only one service runs for this folder. The lock ends with the process.
func (d dir) lock() (*os.File, error) {
	f, err := os.OpenFile(d.file("lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		_ = f.Close()
		return nil, errRuns
	}
	return f, nil
}

var errRuns = errors.New("the service of this machine runs already")

// key returns the private key of a place's tunnel, which is made when the place is first seen. The key never leaves this machine.
func (d dir) key(place string) (*ecdh.PrivateKey, error) {
	folder := d.place(place)
	file := filepath.Join(folder, "key")
	if b, err := os.ReadFile(file); err == nil {
		return ecdh.X25519().NewPrivateKey(b)
	}
	if err := os.MkdirAll(folder, folderMode); err != nil {
		return nil, err
	}
	k, err := hostapi.NewPrivateKey()
	if err != nil {
		return nil, err
	}
	return k, files.ReplaceBytes(file, k.Bytes())
}

func (d dir) place(id string) string { return filepath.Join(string(d), "places", id) }

// checkID refuses ids that would lead to another folder.
func checkID(id string) error {
	for _, c := range []byte(id) {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '-' {
			return fmt.Errorf("the fleet has sent the id %q, which has other characters than letters, digits and -", id)
		}
	}
	if id == "" || len(id) > 40 {
		return fmt.Errorf("the fleet has sent an id with %d characters", len(id))
	}
	return nil
}

func (m membership) private() (*ecdh.PrivateKey, error) { return ecdh.X25519().NewPrivateKey(m.Key) }

// awaitRemoval waits until the service has deleted the membership.
func (d dir) awaitRemoval(ctx context.Context) error {
	for {
		if _, err := d.membership(); errors.Is(err, errNoHost) {
			return nil
		}
		if !loop.Sleep(ctx, time.Second) {
			return ctx.Err()
		}
	}
}
