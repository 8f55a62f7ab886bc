package cli

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

// RepeatedArgument returns the argument that the tag "several" of a command names, by default its first. It is nil without the tag.
func RepeatedArgument(n *kong.Node) *kong.Positional {
	for _, arg := range n.Positional {
		if name := n.Tag.Get("several"); n.Tag.Has("several") && (name == "" || name == arg.Name) {
			return arg
		}
	}
	return nil
}

// targetsMapper reads several words for an argument that is one string. The words must be adjacent, so that the unquoted note in
// "block web --note not paid" does not become a target.
type targetsMapper struct {
	following int // arguments after this one, each of which needs a word
	targets   []string
}

// Decode implements kong.Mapper.
func (m *targetsMapper) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	words := ctx.Scan.PopWhile(kong.Token.IsValue)
	for range min(m.following, len(words)-1) {
		ctx.Scan.PushToken(words[len(words)-1])
		words = words[:len(words)-1]
	}
	m.targets = nil
	for _, word := range words {
		m.targets = append(m.targets, text.Trim(word.String()))
	}
	if len(words) > 1 && slices.Contains(m.targets, "") {
		return errors.New("one of them is empty")
	}
	for i, word := range m.targets[1:] {
		if mask, err := netip.ParseAddr(word); err == nil && mask.Is4() && mask.As4()[0] == 255 {
			return fmt.Errorf("%s is a netmask, not a target; write %s/%[1]s", word, m.targets[i])
		}
	}
	target.SetString(m.targets[0])
	return nil
}

// A Resolver replaces the arguments that have the tag "names" by ids. With verify, it also checks that a VM exists.
type Resolver func(ctx context.Context, g *Globals, kctx *kong.Context, verify bool) error

// RunCommand runs the parsed command, once for each of its targets.
func (g *Globals) RunCommand(ctx context.Context, kctx *kong.Context, resolve Resolver) error {
	kctx.BindTo(ctx, (*context.Context)(nil))
	kctx.Bind(g, kctx.Kong, g.listing(), console.Arguments(kctx.Args))
	kctx.BindTo(g, (*console.Terminal)(nil))
	if err := g.setUpListing(kctx); err != nil {
		return err
	}
	if g.listing().Interactive {
		g.accountNames = g.accountNamesFromAPI(ctx)
	}
	if arg := RepeatedArgument(kctx.Selected()); arg != nil {
		if m, ok := arg.Mapper.(*targetsMapper); ok && len(m.targets) > 1 {
			b := batch{g: g, resolve: resolve, kctx: kctx, command: kctx.Selected(), argument: arg}
			return b.run(ctx, m.targets)
		}
	}
	err := resolve(ctx, g, kctx, false)
	if err == nil {
		err = kctx.Run()
	}
	g.suggestLabelled(ctx, kctx.Selected(), err)
	return err
}

// A JointChecker is a command that can be refused for its targets together, although each of them alone would pass.
type JointChecker interface {
	// CheckTogether gets a copy of the command's struct for each target, before anything is changed.
	CheckTogether(ctx context.Context, g *Globals, commands []any) error
}

// batch runs one command for several targets.
type batch struct {
	g        *Globals
	resolve  Resolver
	kctx     *kong.Context
	command  *kong.Node
	argument *kong.Positional
	items    []json.RawMessage // what the runs have printed, if the output is JSON
}

// invocation is the command for one target.
type invocation struct {
	target string        // as it was typed
	fields reflect.Value // a copy of the command's struct
}

func (b *batch) run(ctx context.Context, targets []string) error {
	for _, f := range b.command.Flags {
		if (f.Tag.Has("single") || strings.Contains(f.Tag.Get("sets"), "If-Match")) && isGiven(b.kctx, f.Name) {
			return Usagef("--%s goes with one target, and %d are given", f.Name, len(targets))
		}
	}
	invocations, err := b.prepare(ctx, targets)
	if err == nil {
		err = b.checkTogether(ctx, invocations)
	}
	if err != nil {
		return err
	}
	var outcome batchError
	for _, one := range invocations {
		if outcome.stopped() {
			outcome.skipped = append(outcome.skipped, one.target)
			continue
		}
		b.command.Target.Set(one.fields)
		outcome.record(one.target, b.runOne())
	}
	if len(b.items) > 0 || b.g.JSON() && b.command.Tag.Has("list") && outcome.errs == nil {
		err = b.g.PrintJSON(wire.Page[json.RawMessage]{Items: append([]json.RawMessage{}, b.items...)})
	}
	if outcome.errs != nil {
		outcome.dryRun = b.isDryRun()
		return &outcome
	}
	return err
}

// prepare resolves and checks all targets before anything is changed. It drops those that are given twice.
func (b *batch) prepare(ctx context.Context, targets []string) ([]invocation, error) {
	var invocations []invocation
	outcome := batchError{unchanged: true}
	parsed, seen := b.snapshot(), map[string]bool{}
	for _, target := range targets {
		b.command.Target.Set(parsed)
		b.argument.Target.SetString(target)
		err := b.resolve(ctx, b.g, b.kctx, true)
		if resolved := b.argument.Target.String(); err == nil && !seen[resolved] {
			seen[resolved] = true
			if key := FlagNamed(b.command, "key"); key != nil && key.Target.String() != "" {
				// The idempotency key is derived from the target, so a retry may list the targets in any order.
				key.Target.SetString(fmt.Sprintf("%s#%.6x", key.Target.String(), sha256.Sum256([]byte(target))))
			}
			invocations = append(invocations, invocation{target: target, fields: b.snapshot()})
			err = b.rehearse()
		}
		if outcome.record(target, err); outcome.stopped() {
			break
		}
	}
	if outcome.errs != nil {
		return nil, &outcome
	}
	return invocations, nil
}

func (b *batch) checkTogether(ctx context.Context, invocations []invocation) error {
	checker, checks := b.command.Target.Addr().Interface().(JointChecker)
	if !checks {
		return nil
	}
	commands := make([]any, len(invocations))
	for i, one := range invocations {
		commands[i] = one.fields.Interface()
	}
	return checker.CheckTogether(ctx, b.g, commands)
}

func (b *batch) snapshot() reflect.Value {
	fields := reflect.New(b.command.Target.Type()).Elem()
	fields.Set(b.command.Target)
	return fields
}

func (b *batch) isDryRun() bool { return isOn(b.command, "dry-run") }

// rehearse makes a silent dry run, if the command has one. It changes the command's fields.
func (b *batch) rehearse() error {
	f := FlagNamed(b.command, "dry-run")
	if f == nil || b.isDryRun() {
		return nil
	}
	f.Target.SetBool(true)
	if key := FlagNamed(b.command, "key"); key != nil {
		key.Target.SetZero()
	}
	stdout, stderr := b.g.Stdout, b.g.Stderr
	defer func() { b.g.Stdout, b.g.Stderr = stdout, stderr }()
	b.g.Stdout, b.g.Stderr = io.Discard, io.Discard
	return b.kctx.Run()
}

// runOne runs the command. It collects JSON output, so that all runs together print one document.
func (b *batch) runOne() error {
	if !b.g.JSON() {
		return b.kctx.Run()
	}
	var printed bytes.Buffer
	stdout := b.g.Stdout
	b.g.Stdout = &printed
	err := b.kctx.Run()
	b.g.Stdout = stdout
	for documents := json.NewDecoder(&printed); documents.More(); {
		var document json.RawMessage
		if invalid := documents.Decode(&document); invalid != nil {
			return errors.Join(err, invalid)
		}
		var page wire.Page[json.RawMessage]
		if json.Unmarshal(document, &page) != nil || page.Items == nil {
			page.Items = []json.RawMessage{document}
		}
		b.items = append(b.items, page.Items...)
	}
	return err
}
