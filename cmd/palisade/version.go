package main

import (
	_ "embed"
	"regexp"
	"runtime/debug"
	"strings"
)

// versionFile has the number of this release, or that of the next one with "-dev".
//
//go:embed VERSION
var versionFile string

// version is set by -ldflags "-X main.version=…", usually to the output of deploy/version.sh.
var version string

// buildVersion returns a semantic version with the commit, if that is known, such as 0.6.0+1a2b3c4d.
func buildVersion() string {
	if version != "" {
		return version
	}
	info, _ := debug.ReadBuildInfo()
	return strings.TrimSpace(versionFile) + commitSuffix(info)
}

// commitSuffix finds the commit of a plain "go build" or "go install".
func commitSuffix(info *debug.BuildInfo) string {
	if info == nil {
		return ""
	}
	var commit, dirty string
	if pseudoVersion := regexp.MustCompile(`\d{14}-([0-9a-f]{12})`).FindStringSubmatch(info.Main.Version); pseudoVersion != nil {
		commit = pseudoVersion[1]
	}
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			commit = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = ".dirty"
		}
	}
	if commit == "" {
		return ""
	}
	return "+" + commit[:min(len(commit), 8)] + dirty
}
