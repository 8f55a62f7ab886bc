// Package execstream encodes the output and the result of "app exec". The output is a gzip stream of frames. Each frame has one byte for
// its stream, four bytes for its length (big-endian), and the data.
package execstream

import (
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"sync"
)

// The numbers of the streams.
const (
	stdoutStream = 1
	stderrStream = 2
)

// Result says how a command has ended.
type Result struct {
	Exit   *int   `json:"exit,omitempty"`
	Reason string `json:"reason,omitempty"` // why there is no exit code
}

type header struct {
	Stream uint8
	Length uint32
}

type frameWriter struct {
	lock   *sync.Mutex
	to     io.Writer
	stream uint8
}

func (w frameWriter) Write(b []byte) (int, error) {
	w.lock.Lock()
	defer w.lock.Unlock()
	if err := binary.Write(w.to, binary.BigEndian, header{Stream: w.stream, Length: uint32(len(b))}); err != nil {
		return 0, err
	}
	return w.to.Write(b)
}

// Write writes what a host sends: a multipart body with the output of run, and then its result. The boundary is the command's random
// id, which the container does not know.
func Write(to io.Writer, id string, run func(stdout, stderr io.Writer) Result) error {
	parts := multipart.NewWriter(to)
	if err := parts.SetBoundary(id); err != nil {
		return err
	}
	part, err := parts.CreateFormField("output")
	if err != nil {
		return err
	}
	z, _ := gzip.NewWriterLevel(part, gzip.BestSpeed) // the level is valid
	var lock sync.Mutex
	result := run(frameWriter{&lock, z, stdoutStream}, frameWriter{&lock, z, stderrStream})
	if err := z.Close(); err != nil {
		return err
	}
	if part, err = parts.CreateFormField("result"); err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(part).Encode(result), parts.Close())
}

// Read reads what Write has written. It passes the output to store without unpacking it.
func Read(from io.Reader, id string, store func(output io.Reader) error) (result Result, _ error) {
	const maxResult = 4096 // bytes
	parts := multipart.NewReader(from, id)
	part, err := parts.NextRawPart()
	if err != nil {
		return result, err
	}
	if err := store(part); err != nil {
		return result, err
	}
	if part, err = parts.NextRawPart(); err != nil {
		return result, err
	}
	err = json.NewDecoder(io.LimitReader(part, maxResult)).Decode(&result)
	return result, err
}

// Split unpacks stored output into its two streams. It fails unless the output is complete.
func Split(output io.Reader, stdout, stderr io.Writer) error {
	z, err := gzip.NewReader(output)
	if err != nil {
		return err
	}
	streams := map[uint8]io.Writer{stdoutStream: stdout, stderrStream: stderr}
	for {
		var h header
		switch err := binary.Read(z, binary.BigEndian, &h); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case streams[h.Stream] == nil:
			return fmt.Errorf("the output has the unknown stream %d", h.Stream)
		}
		if _, err := io.CopyN(streams[h.Stream], z, int64(h.Length)); err != nil {
			return err
		}
	}
}
