package fsmtest

import (
	"bytes"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
)

func TestAStateHasTheCurrentFormatUnlessATestAsksForAnother(t *testing.T) {
	for asked, want := range map[uint32]uint32{0: fsm.Format, 7: 7} {
		s := New(t)
		s.Format = asked
		s.Apply(fsm.DeclareVM{ID: "vm-1"})
		if got := s.View().Format(); got != want {
			t.Errorf("with Format %d, the state has format %d, want %d", asked, got, want)
		}
	}
}

func TestNoTestEncodesCommandsItself(t *testing.T) {
	repository := os.DirFS("../../..")
	err := fs.WalkDir(repository, ".", func(name string, _ fs.DirEntry, err error) error {
		switch {
		case name == ".cache", name == "web/ui", name == "internal/testutil/fsmtest", name == "cluster": // a cluster's leader sets the format
			return fs.SkipDir
		case err != nil || !strings.HasSuffix(name, "_test.go"):
			return err
		}
		text, err := fs.ReadFile(repository, name)
		if bytes.Contains(text, []byte("fsm.MarshalCommand(")) {
			t.Errorf("%s calls fsm.MarshalCommand, which picks the oldest format that fits; use fsmtest.Marshal", name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
