package agent

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime"
	"runtime/pprof"
	"runtime/trace"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/cluster"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/fanout"
	"github.com/palisade/palisade/internal/util/logs"
	"github.com/palisade/palisade/internal/util/loop"
)

const (
	bundleFileMost = 8 << 20  // limit in bytes for one file of a bundle; the rest is cut off
	bundleRawMost  = 64 << 20 // limit for binary files; larger ones are left out, because they are useless without their end
	bundlePeerTime = 2 * time.Second
)

// bundler creates debug bundles: a tar with what this node knows about itself. Secrets are removed from text files. Binary files are not
// searched for secrets: they are profiles and traces of the Go runtime, which contain no values of variables.
type bundler struct {
	cfg      Config
	version  string
	member   *member
	host     *host
	tables   *kernelTables
	problems func() []fsm.Problem
	metrics  prometheus.Gatherer
	recent   func() []byte // the newest lines of the log
	scrub    *logs.Scrubber
}

// bundleFile is one file of a bundle, and the function that writes it.
type bundleFile struct {
	name string
	raw  bool // not text
	make func(ctx context.Context, w io.Writer) error
}

func (b *bundler) files(traced, profiled time.Duration) []bundleFile {
	files := []bundleFile{
		{"about.json", false, b.about},
		{"status.json", false, b.status},
		{"peers.json", false, b.peers},
		{"raft.json", false, func(_ context.Context, w io.Writer) error { return writeJSON(w, b.member.cluster.Facts()) }},
		{"config.toml", false, b.config},
		{"metrics.txt", false, b.writeMetrics},
		{"log.txt", false, func(_ context.Context, w io.Writer) error { _, err := w.Write(b.recent()); return err }},
		{"kernel.json", false, b.kernel},
		{"ruleset-blocks.txt", false, func(ctx context.Context, w io.Writer) error { return b.tables.blocks.Describe(ctx, w) }},
		{"ruleset-lists.txt", false, func(ctx context.Context, w io.Writer) error { return b.tables.lists.Describe(ctx, w) }},
		{"goroutines.txt", false, func(_ context.Context, w io.Writer) error { return pprof.Lookup("goroutine").WriteTo(w, 1) }},
		{"heap.pb.gz", true, func(_ context.Context, w io.Writer) error { return pprof.Lookup("heap").WriteTo(w, 0) }},
	}
	if traced > 0 {
		files = append(files, bundleFile{"trace.out", true, func(ctx context.Context, w io.Writer) error { return traceFor(ctx, w, traced) }})
	}
	// The profile comes last, so that it shows neither the cost of tracing nor that of the other parts.
	return append(files, bundleFile{"cpu.pb.gz", true, func(ctx context.Context, w io.Writer) error { return profileFor(ctx, w, profiled) }})
}

// profileFor writes a CPU profile of this process that covers the given time. The runtime puts the names of functions into it, so it can
// be read without the program, also that of a stripped one.
func profileFor(ctx context.Context, w io.Writer, span time.Duration) error {
	if err := pprof.StartCPUProfile(w); err != nil {
		return err
	}
	defer pprof.StopCPUProfile()
	loop.Sleep(ctx, span)
	return ctx.Err()
}

// traceFor writes an execution trace of this process that covers the given time. The trace shows the steps of each block as log events of
// the category "block".
func traceFor(ctx context.Context, w io.Writer, span time.Duration) error {
	if err := trace.Start(w); err != nil {
		return err
	}
	defer trace.Stop()
	loop.Sleep(ctx, span)
	return ctx.Err()
}

// Write writes a bundle, with an execution trace and a CPU profile of the given lengths. There is no trace if traced is 0. A part that
// fails is replaced by the error. The returned error is that of the writer.
func (b *bundler) Write(ctx context.Context, w io.Writer, traced, profiled time.Duration) error {
	return b.write(ctx, w, b.files(traced, profiled))
}

func (b *bundler) write(ctx context.Context, w io.Writer, files []bundleFile) error {
	z := gzip.NewWriter(w)
	t := tar.NewWriter(z)
	for _, f := range files {
		buf := cut{limit: bundleFileMost}
		if f.raw {
			buf.limit = bundleRawMost
		}
		err := f.make(ctx, &buf)
		if err == nil && f.raw && buf.more > 0 {
			err = fmt.Errorf("it has more than %d MiB", bundleRawMost>>20)
		}
		text := buf.b.Bytes()
		name := "palisade-debug/" + f.name
		switch {
		case err != nil:
			text, name = fmt.Appendf(nil, "this part could not be made: %v\n", err), name+".error"
		case buf.more > 0 && !f.raw:
			text = fmt.Appendf(text, "\n… and %d bytes more\n", buf.more)
		}
		if !f.raw || err != nil {
			text = b.scrub.Scrub(text)
		}
		h := &tar.Header{Name: name, Mode: 0o600, Size: int64(len(text)), ModTime: time.Now()}
		if err := t.WriteHeader(h); err != nil {
			return err
		}
		if _, err := t.Write(text); err != nil {
			return err
		}
	}
	if err := t.Close(); err != nil {
		return err
	}
	return z.Close()
}

// cut is a writer that keeps only the first bytes.
type cut struct {
	limit int // bytes
	b     bytes.Buffer
	more  int
}

// Write implements io.Writer.
func (c *cut) Write(p []byte) (int, error) {
	n := min(len(p), c.limit-c.b.Len())
	c.b.Write(p[:n])
	c.more += len(p) - n
	return len(p), nil
}

func writeJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

func (b *bundler) about(_ context.Context, w io.Writer) error {
	var u unix.Utsname
	if err := unix.Uname(&u); err != nil {
		return err
	}
	return writeJSON(w, map[string]any{
		"made_at": time.Now().UTC(), "node": b.cfg.Node.ID, "version": b.version, "go": runtime.Version(), "cpus": runtime.NumCPU(),
		"goroutines": runtime.NumGoroutine(), "pid": os.Getpid(), "uid": os.Geteuid(),
		"kernel": unix.ByteSliceToString(u.Release[:]), "kernel_build": unix.ByteSliceToString(u.Version[:]),
		"machine": unix.ByteSliceToString(u.Machine[:]),
	})
}

func (b *bundler) status(_ context.Context, w io.Writer) error {
	v := b.member.store.View()
	offset, known := b.member.clock.Offset()
	return writeJSON(w, struct {
		Status           fsm.Status
		Health           cluster.Health
		StateHash        string
		Blocks, Active   int
		Pending, VMs     int
		Lists            int
		Problems         []fsm.Problem
		ClockAheadMillis float64
		ClockKnown       bool
	}{
		b.member.cluster.Status(), b.member.cluster.Health(), v.Hash(), v.CountBlocks(), v.CountActive(), v.CountPending(),
		v.CountVMs(), v.CountLists(),
		b.problems(), float64(offset.Microseconds()) / 1e3, known,
	})
}

// peers writes what this node knows about each member, and the member's present report, or the error if it does not answer.
func (b *bundler) peers(ctx context.Context, w io.Writer) error {
	type peer struct {
		Member fsm.Member
		Report *fsm.Report `json:",omitempty"`
		Error  string      `json:",omitempty"`
	}
	out, byID := []*peer{}, map[string]*peer{}
	nodes := fanout.Nodes{Call: b.member.cluster.Ask, Timeout: b.member.cluster.Distance().Call(bundlePeerTime)}
	for _, m := range b.member.cluster.Members() {
		byID[m.ID] = &peer{Member: m}
		out, nodes.IDs = append(out, byID[m.ID]), append(nodes.IDs, m.ID)
	}
	nodes.Each(ctx, fsm.Query{}, func(node string, report *fsm.Report, err error) {
		if err != nil {
			byID[node].Error = err.Error()
			return
		}
		byID[node].Report = report
	})
	return writeJSON(w, out)
}

// secretKey matches lines of the config that may have a secret or its hash. It does not match keys that name the file of a secret.
func secretKey() *regexp.Regexp {
	return regexp.MustCompile(`(?mi)^(\s*['"]?(?:sha256|[a-z0-9_]*(?:secret|password|token|passphrase))['"]?\s*=\s*).*$`)
}

func (b *bundler) config(_ context.Context, w io.Writer) error {
	text, err := toml.Marshal(b.cfg)
	if err != nil {
		return err
	}
	_, err = w.Write(secretKey().ReplaceAll(text, []byte(`$1"…"`)))
	return err
}

func (b *bundler) writeMetrics(_ context.Context, w io.Writer) error {
	families, err := b.metrics.Gather()
	if err != nil {
		return err
	}
	e := expfmt.NewEncoder(w, expfmt.NewFormat(expfmt.TypeTextPlain))
	for _, f := range families {
		if err := e.Encode(f); err != nil {
			return err
		}
	}
	return nil
}

// kernel writes what this node's kernel does not support, and how its rules differ from the last ones that the agent wrote.
func (b *bundler) kernel(ctx context.Context, w io.Writer) error {
	enforced, problem := b.host.enforcer.Standing()
	lists, listProblem := b.host.lists.Standing()
	differs, err := b.host.enforcer.Differs(ctx)
	if err != nil {
		return err
	}
	out := map[string]any{
		"enforced": enforced, "problem": problem, "lists_enforced": lists, "lists_problem": listProblem,
		"lacks": b.host.enforcer.Local().Missing, "differs": differs,
	}
	for _, d := range b.host.enforcer.Drifts() {
		out[strings.TrimPrefix(d.Tables()+"_drift", "blocks_")] = d.Recent()
	}
	return writeJSON(w, out)
}
