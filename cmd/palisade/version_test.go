package main

import (
	"regexp"
	"runtime/debug"
	"testing"
)

func TestEveryBuildHasAVersionNumber(t *testing.T) {
	if !regexp.MustCompile(`^\d+\.\d+\.\d+(-dev)?(\+|$)`).MatchString(buildVersion()) {
		t.Errorf("the version is %q", buildVersion())
	}
	for want, info := range map[string]*debug.BuildInfo{
		"":                {Main: debug.Module{Version: "(devel)"}},
		"+0123abcd":       {Main: debug.Module{Version: "v0.0.0-20261229031720-0123abcd4567"}},
		"+89abcdef.dirty": {Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: "89abcdef0123"}, {Key: "vcs.modified", Value: "true"}}},
	} {
		if got := commitSuffix(info); got != want {
			t.Errorf("%+v gives %q, want %q", info, got, want)
		}
	}
}
