package fsm

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/palisade/palisade/fsm/internal/schema"
)

// commandNodeFormat is the format that added Command.Node.
const commandNodeFormat = 11

// entry is a command as the log stores it.
type entry struct {
	Version uint32 `pb:"1"` // format of the command; builds that do not read it can't apply the command
	Command `pb:"inline"`
}

// UnsupportedError is the error for data that a newer build has written and this one can't read. It is not a refusal: newer nodes apply the
// data.
type UnsupportedError struct {
	Index   uint64 // log index of the entry; 0 if it was not read from the log
	Version uint32 // format version that would be needed
	Reads   uint32 // highest format version that this build reads
	Detail  string // the unknown part
}

func (e *UnsupportedError) Error() string {
	subject := "data"
	if e.Index != 0 {
		subject = fmt.Sprintf("log entry %d", e.Index)
	}
	return fmt.Sprintf("%s has format version %d, this build reads up to %d (%s): upgrade this node",
		subject, e.Version, e.Reads, e.Detail)
}

// MarshalCommand encodes a command for the log. The error is an *Error: the command has a value that can't be encoded, and nothing was
// written.
func MarshalCommand(c Command) ([]byte, error) {
	if batch, ok := c.Op.(Batch); ok {
		if refused := checkBatch(batch); refused != nil {
			return nil, refused
		}
		if i := nestedBatch(batch); i >= 0 {
			return nil, &Error{CodeInvalid, fmt.Sprintf("ops[%d].ops", i), "a batch can't contain another batch"}
		}
	}
	if c.Node != "" {
		c.Format = max(c.Format, commandNodeFormat)
	}
	b, err := codec().Append(nil, &entry{max(FormatOf(c.Op), c.Format), c})
	switch {
	case err != nil:
		return nil, unwritable(err)
	case c.Op == nil:
		return nil, &Error{CodeUnsupported, "op", "is missing"}
	case len(b) > MaxCommandBytes:
		return nil, &Error{CodeInvalid, "", fmt.Sprintf("the command has %d bytes, at most %d are allowed", len(b), MaxCommandBytes)}
	}
	return b, nil
}

func unwritable(err error) *Error {
	if word, ok := errors.AsType[*schema.WordError](err); ok {
		return &Error{CodeUnsupported, strings.TrimPrefix(word.Field, "op."), word.Error()}
	}
	if unknown, ok := errors.AsType[*schema.TypeError](err); ok {
		return &Error{CodeUnsupported, "op", unknown.Error()}
	}
	return &Error{CodeInvalid, "", err.Error()}
}

// nestedBatch returns the position of the first batch in a batch, -1 if there is none.
func nestedBatch(b Batch) int {
	return slices.IndexFunc(b.Ops, func(op Op) bool { _, nested := op.(Batch); return nested })
}

// UnmarshalCommand decodes a command and checks its form. It never panics on any input. The error is an *UnsupportedError for data of a
// newer build, and an *Error for data that no build has written.
func UnmarshalCommand(b []byte) (Command, error) {
	e, err := readEntry(b)
	return e.Command, err
}

func readEntry(b []byte) (entry, error) {
	if len(b) > MaxCommandBytes {
		return entry{}, malformed(fmt.Errorf("has %d bytes, at most %d are allowed", len(b), MaxCommandBytes))
	}
	var e entry
	err := codec().Read(b, &e, schema.Command)
	newer, unknown := errors.AsType[*schema.NewerError](err)
	switch {
	case errors.Is(err, schema.ErrBroken):
	case e.Version > Format:
		return entry{}, &UnsupportedError{Version: e.Version, Reads: Format, Detail: "its version is newer"}
	case unknown:
		return entry{}, &UnsupportedError{Version: e.Version, Reads: Format, Detail: newer.Detail}
	case err != nil:
	case e.Version == 0:
		err = errors.New("has no version")
	case e.Op == nil:
		err = errors.New("has no op")
	default:
		if batch, ok := e.Op.(Batch); ok && nestedBatch(batch) >= 0 {
			err = errors.New("has a batch in a batch")
		}
	}
	if err != nil {
		return entry{}, malformed(err)
	}
	return e, nil
}

// malformed is the refusal of an entry that no build has written.
func malformed(err error) *Error {
	return &Error{CodeInvalid, "", "the command " + err.Error()}
}

// opFingerprint returns the SHA-256 of the op in an entry. It tells a retry of a command from another command with the same idempotency
// key.
func opFingerprint(b []byte) [32]byte {
	const op = 5 // see Command.Op
	for len(b) > 0 {
		n, _, size := protowire.ConsumeField(b)
		if n == op {
			_, _, key := protowire.ConsumeTag(b)
			content, _ := protowire.ConsumeBytes(b[key:])
			return sha256.Sum256(content)
		}
		b = b[size:]
	}
	return [32]byte{}
}
