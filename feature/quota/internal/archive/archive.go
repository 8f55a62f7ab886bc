// Package archive keeps numbered statements that never change. A batch of them is a file in a durable store, named by its SHA-256. The
// replicated state lists the batches that count. See the DESIGN.md of package quota.
package archive

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/fanout"
	"github.com/palisade/palisade/internal/node/filestore"
)

// askNames asks a node which files it has from a name on, and askFile for the content of one.
const (
	askNames fsm.Question[string, []string] = "statement_files"
	askFile  fsm.Question[string, []byte]   = "statement_file"
)

const askTimeout = 10 * time.Second

// ErrUnavailable means that no node that answers has an intact replica of a batch.
var ErrUnavailable = errors.New("no node that answers has an intact replica")

// Batch describes a file with consecutive statements of one month, sorted by account.
type Batch struct {
	First        uint64    `json:"first"` // the number of the first statement
	Count        uint64    `json:"count"`
	Month        string    `json:"month"`
	FirstAccount string    `json:"first_account"`
	LastAccount  string    `json:"last_account"`
	ClosedAt     time.Time `json:"closed_at"`
	Epoch        uint64    `json:"epoch"`          // of the fleet
	Node         string    `json:"node"`           // that wrote the file
	File         string    `json:"file,omitempty"` // empty within the file itself
}

// Last returns the number of the last statement.
func (b *Batch) Last() uint64 { return b.First + b.Count - 1 }

type file[T any] struct {
	Batch   Batch `json:"batch"`
	Content *T    `json:"content"`
}

// Batches iterates over the committed batches of a month, or of all months if it is "", by number.
func Batches(view *fsm.View, month string) iter.Seq2[*fsm.Object, Batch] {
	if month == "" {
		return kindBatch.All(view)
	}
	return kindBatch.Each(batchesByMonth.Objects(view, month))
}

// Archive is one node's access to the batches, whose content is a T. Its methods are safe for concurrent use.
type Archive[T any] struct {
	node  feature.Node
	Store *filestore.Store
}

// New returns the archive. Its Store and Answers belong into the feature's Parts.
func New[T any](n feature.Node) *Archive[T] {
	committed := func() (names []string) {
		for _, b := range Batches(n.View(), "") {
			names = append(names, b.File)
		}
		return names
	}
	return &Archive[T]{node: n, Store: n.Store(filestore.Spec{Name: "traffic-statements", Wanted: committed})}
}

// Answers returns the answers to the questions of other nodes' archives.
func (a *Archive[T]) Answers() map[string]fsm.Answerer {
	answers := map[string]fsm.Answerer{}
	add := func(topic string, answer fsm.Answerer) { answers[topic] = answer }
	add(askNames.By(a.localNames))
	add(askFile.By(a.localFile))
	return answers
}

func (a *Archive[T]) dirs() ([]*filestore.Dir, error) {
	own, err := a.Store.Own()
	if err != nil {
		return nil, err
	}
	copies, err := a.Store.Copies()
	return slices.AppendSeq([]*filestore.Dir{own}, maps.Values(copies)), err
}

func (a *Archive[T]) localNames(_ context.Context, first string) *[]string {
	dirs, err := a.dirs()
	if err != nil {
		return nil
	}
	names := []string{}
	for _, dir := range dirs {
		files, err := dir.List()
		if err != nil {
			return nil
		}
		for _, f := range files {
			if f.Name >= first {
				names = append(names, f.Name)
			}
		}
	}
	return &names
}

func (a *Archive[T]) localFile(_ context.Context, name string) *[]byte {
	dirs, _ := a.dirs() // other nodes have replicas of a directory that can't be read
	for _, dir := range dirs {
		if data, err := dir.Read(name); err == nil && strings.HasSuffix(name, suffixOf(data)) {
			return &data
		}
	}
	return nil
}

func suffixOf(data []byte) string { return fmt.Sprintf("_%x.json", sha256.Sum256(data)) }

// listing says which nodes have which files.
type listing struct {
	holders  map[string][]string // by name
	answered int
	silent   []wire.SilentNode
}

func (a *Archive[T]) list(ctx context.Context, first string) *listing {
	answers, silent := fanout.Ask(ctx, fanout.Members(a.node.View(), a.node.Ask, askTimeout), askNames, first)
	l := &listing{holders: map[string][]string{}, answered: len(answers), silent: silent}
	for _, answer := range answers {
		for _, name := range *answer.Answer {
			l.holders[name] = append(l.holders[name], answer.Node)
		}
	}
	return l
}

// fetch reads a file from this node or the first of some others that has it intact. It returns nil if none has.
func (a *Archive[T]) fetch(ctx context.Context, name string, nodes []string) *file[T] {
	data := a.localFile(ctx, name)
	for ; data == nil && len(nodes) > 0; nodes = nodes[1:] {
		answers, _ := fanout.Ask(ctx, fanout.Nodes{IDs: nodes[:1], Call: a.node.Ask, Timeout: askTimeout}, askFile, name) // the next is tried
		if len(answers) > 0 {
			data = answers[0].Answer
		}
	}
	var f file[T]
	if data == nil || json.Unmarshal(*data, &f) != nil || f.Content == nil {
		return nil
	}
	f.Batch.File = name
	return &f
}

// Reader reads batches, by rising numbers, for one request. It asks the whole fleet at most once, when a writer does not have its file.
type Reader[T any] struct {
	archive *Archive[T]
	listing *listing
}

// Reader returns a new Reader.
func (a *Archive[T]) Reader() *Reader[T] { return &Reader[T]{archive: a} }

// Read returns the content of a batch. Its error wraps ErrUnavailable.
func (r *Reader[T]) Read(ctx context.Context, b *Batch) (*T, error) {
	if r.listing == nil {
		if f := r.archive.fetch(ctx, b.File, []string{b.Node}); f != nil {
			return f.Content, nil
		}
		r.listing = r.archive.list(ctx, b.File)
	}
	if f := r.archive.fetch(ctx, b.File, r.listing.holders[b.File]); f != nil {
		return f.Content, nil
	}
	return nil, fmt.Errorf("statements %d to %d: %w", b.First, b.Last(), ErrUnavailable)
}
