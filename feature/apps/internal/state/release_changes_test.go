package state

import (
	"strings"
	"testing"

	"github.com/palisade/palisade/apphost/hostapi"
)

func TestAVersionNamesWhatItChanges(t *testing.T) {
	file := []File{{ID: "f1", Path: "/etc/a"}}
	for _, c := range []struct {
		release Release
		want    string
	}{
		{Release{}, "other"},
		{Release{Image: hostapi.Image{Digest: "sha256:1"}, Port: 81}, "image port"},
		{Release{Sealed: []byte("values")}, "variables"},
		{Release{Sealed: []byte("key"), Files: file}, "files"},
		{Release{Sealed: []byte("both"), Files: file, Variables: []string{"A"}}, "variables files"},
		{Release{Command: []string{"sh"}}, "command"},
		{Release{Args: []string{"-v"}}, "command"},
		{Release{Limits: hostapi.Limits{CPU: 2}, Health: "/up"}, "limits health"},
	} {
		if got := strings.Join(c.release.Changes([]*Release{{}, &c.release}), " "); got != c.want {
			t.Errorf("%+v changes %q, want %q", c.release, got, c.want)
		}
	}
	if got := new(Release).Changes(nil); got != nil {
		t.Errorf("the first version changes %v", got)
	}
}
