package backup

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

const canary = "seal-key-canary-0123456789abcdef"

func state(t testing.TB) *fsm.View {
	t.Helper()
	s := fsm.NewStore()
	for i, op := range []fsm.Op{
		fsm.DeclareVM{ID: "vm1", Name: "web", Owner: "alice"},
		fsm.AddBlock{Target: fsm.Target{VM: "vm1"}, Reason: "abuse"},
	} {
		data, err := fsmtest.Marshal(fsm.Command{Time: time.Unix(int64(i+1), 0), Actor: "token:test", Op: op})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.ApplyBatch([]fsm.Entry{{Index: uint64(i + 1), Data: data}}); err != nil {
			t.Fatal(err)
		}
	}
	return s.View()
}

func header() Header {
	return Header{Fleet: "0123456789abcdef", Epoch: 3, At: time.Unix(77, 0).UTC(), Node: "n1", Build: "v1"}
}

func forCourier(t testing.TB) (Courier, Recipients) {
	t.Helper()
	c, err := NewCourier()
	if err != nil {
		t.Fatal(err)
	}
	to, err := ParseRecipients([]string{c.Recipient()})
	if err != nil {
		t.Fatal(err)
	}
	return c, to
}

func check(t *testing.T, c *Content, view *fsm.View) {
	t.Helper()
	want := header()
	want.Index, want.Hash = view.Index(), view.Hash()
	if c.Header != want || string(c.SealKey) != canary || c.Store.View().Hash() != view.Hash() || c.Store.View().CountActive() != 1 {
		t.Errorf("read %+v", c.Header)
	}
}

func TestBackupPassesOnToAPassphrase(t *testing.T) {
	view := state(t)
	courier, to := forCourier(t)
	var sent bytes.Buffer
	if err := (&Source{Header: header(), SealKey: []byte(canary), View: view}).Write(&sent, to); err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(sent.Bytes(), []byte(canary)) || bytes.Contains(sent.Bytes(), []byte("alice")) {
		t.Error("the backup is not encrypted")
	}
	pass := []byte("correct horse battery staple\n")
	keep, err := ForPassphrase(pass)
	if err != nil {
		t.Fatal(err)
	}
	keep.list[0].(*age.ScryptRecipient).SetWorkFactor(4) // the default takes a second for each attempt
	var file bytes.Buffer
	c, err := Pass(&file, keep, bytes.NewReader(sent.Bytes()), courier)
	if err != nil {
		t.Fatal(err)
	}
	check(t, c, view)
	key, err := FromPassphrase(bytes.TrimSpace(pass))
	if err != nil {
		t.Fatal(err)
	}
	if c, err = Read(bytes.NewReader(file.Bytes()), key, io.Discard); err != nil {
		t.Fatal(err)
	}
	check(t, c, view)
	for _, text := range []string{"correct horse battery stapler", "short"} {
		wrong, err := FromPassphrase([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		_, err = Read(bytes.NewReader(file.Bytes()), wrong, io.Discard)
		if err == nil || !strings.Contains(err.Error(), "another passphrase") {
			t.Errorf("with the passphrase %q: %v", text, err)
		}
	}
}

// TestDamagedBackupIsRefused: if any part is changed or missing, the whole backup is refused.
func TestDamagedBackupIsRefused(t *testing.T) {
	courier, to := forCourier(t)
	var sent bytes.Buffer
	if err := (&Source{Header: header(), SealKey: []byte(canary), View: state(t)}).Write(&sent, to); err != nil {
		t.Fatal(err)
	}
	whole := sent.Bytes()
	for cut := 0; cut < len(whole); cut += 7 {
		if _, err := Read(bytes.NewReader(whole[:cut]), courier.Key(), io.Discard); err == nil {
			t.Fatalf("Read accepts a backup that was cut to %d of %d bytes", cut, len(whole))
		}
		if _, err := Pass(io.Discard, to, bytes.NewReader(whole[:cut]), courier); err == nil {
			t.Fatalf("Pass accepts a backup that was cut to %d of %d bytes", cut, len(whole))
		}
	}
	for at := 0; at < len(whole); at += 5 {
		b := bytes.Clone(whole)
		b[at] ^= 0x20
		if _, err := Read(bytes.NewReader(b), courier.Key(), io.Discard); err == nil {
			t.Fatalf("Read accepts a backup whose byte %d was changed", at)
		}
	}
	if _, err := Read(bytes.NewReader(append(bytes.Clone(whole), 'x')), courier.Key(), io.Discard); err == nil {
		t.Error("Read accepts a backup with one more byte at its end")
	}
}

// TestForgedBackupIsRefused: anyone who has the public key can encrypt any content as a backup. Read must not panic, must refuse contents
// that contradict each other, and must not quote the secrets in an error.
func TestForgedBackupIsRefused(t *testing.T) {
	courier, to := forCourier(t)
	var snapshot bytes.Buffer
	view := state(t)
	if err := view.WriteSnapshot(&snapshot); err != nil {
		t.Fatal(err)
	}
	for name, plain := range map[string]string{
		"empty":          "",
		"no magic":       "hello\n",
		"newer format":   "PALISADE-BACKUP 3\n",
		"long line":      "PALISADE-BACKUP 1\n" + strings.Repeat("x", maxLine+1),
		"no state":       "PALISADE-BACKUP 1\n{}\n{}\n",
		"bad secrets":    "PALISADE-BACKUP 1\n{}\n{\"seal_key\":\"" + canary + "\n",
		"another index":  "PALISADE-BACKUP 1\n{\"index\":9,\"state_hash\":\"" + view.Hash() + "\"}\n{}\n" + snapshot.String(),
		"another hash":   "PALISADE-BACKUP 1\n{\"index\":2,\"state_hash\":\"00\"}\n{}\n" + snapshot.String(),
		"more behind it": "PALISADE-BACKUP 1\n{\"index\":2,\"state_hash\":\"" + view.Hash() + "\"}\n{}\n" + snapshot.String() + "x",
	} {
		var b bytes.Buffer
		w, err := age.Encrypt(&b, to.list...)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(w, plain); err != nil {
			t.Fatal(err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		if _, err := Read(&b, courier.Key(), io.Discard); err == nil || strings.Contains(err.Error(), canary) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestWriterThatFails(t *testing.T) {
	_, to := forCourier(t)
	if err := (&Source{Header: header(), View: state(t)}).Write(failing{}, to); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("Write: %v", err)
	}
}

type failing struct{}

func (failing) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

func TestKeys(t *testing.T) {
	for _, bad := range [][]string{nil, {""}, {"age1nothing"}, {"AGE-SECRET-KEY-1" + strings.Repeat("Q", 58)}, {"a\nb"},
		make([]string, MaxRecipients+1)} {
		if _, err := ParseRecipients(bad); err == nil {
			t.Errorf("the invalid recipients %q were accepted", bad)
		}
	}
	if _, err := ForPassphrase([]byte("short\n")); err == nil {
		t.Error("a short passphrase was accepted")
	}
	if _, err := ParseKey([]byte("AGE-SECRET-KEY-1" + canary)); err == nil || strings.Contains(err.Error(), canary) {
		t.Errorf("ParseKey: %v", err)
	}
}
