// Package actors names actors for people, and reads the names that people type. Root on a node is stored as unix:0, and called root.
package actors

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// Root is the actor of requests that root sends through a node's socket.
const Root = "unix:0"

// RootName is what people call Root. A token or user with this name is always shown with its kind.
const RootName = "root"

// Name returns an actor as people read it.
func Name(actor string) string {
	if actor == Root {
		return RootName
	}
	return actor
}

var rootInText = regexp.MustCompile(`\b` + Root + `\b`)

// InText applies Name to the actors in a message. One that also names a token or user called root stays as it is, to tell them apart.
func InText(message string) string {
	if strings.Contains(message, ":"+RootName) {
		return message
	}
	return rootInText.ReplaceAllLiteralString(message, RootName)
}

// IsCalled reports whether a filter's name means the actor, in any case. It may leave out the kind: ann is user:ann, and also token:ann.
func IsCalled(actor, name string) bool {
	_, short, _ := strings.Cut(actor, ":")
	return strings.EqualFold(actor, name) || strings.EqualFold(short, name) || strings.EqualFold(Name(actor), name)
}

// ResolveCaller returns the caller that a name means in a request for a change.
func ResolveCaller(view *fsm.View, name string) (string, error) {
	return resolve(name, func(actor string) bool { return actor == Root || syncstate.ScopeOf(view, actor) != "" })
}

// ResolveSystem returns the actor of the billing system that a typed name refers to. A billing system is a token, or any other caller
// that has run a sync.
func ResolveSystem(view *fsm.View, name string) (string, error) {
	return resolve(name, func(actor string) bool {
		for run := range syncstate.Runs(view) {
			if run.Actor == actor {
				return true
			}
		}
		return strings.HasPrefix(actor, "token:") && syncstate.ScopeOf(view, actor) != ""
	})
}

// resolve returns the one actor that a name means in a request for a change. Only the name root needs that: it is refused if several of
// Root, token:root and user:root are possible.
func resolve(name string, possible func(actor string) bool) (string, error) {
	if name != RootName {
		return name, nil
	}
	candidates := []string{Root, "token:" + RootName, "user:" + RootName}
	found := slices.DeleteFunc(candidates, func(actor string) bool { return !possible(actor) })
	switch len(found) {
	case 0:
		return Root, nil
	case 1:
		return found[0], nil
	}
	return "", fmt.Errorf("can mean %s; give one of these. Root on a node is %s", strings.Join(found, " or "), Root)
}
