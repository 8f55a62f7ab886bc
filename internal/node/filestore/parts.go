package filestore

import (
	"context"
	"os"

	"github.com/palisade/palisade/internal/util/memory"
)

// partBytes is how much of a large file one answer has. Encoding an answer takes several times its size on both nodes.
const partBytes = 1 << 20

// maxPreallocated limits the memory that is reserved only because another node has announced a size.
const maxPreallocated = 64 << 20

// readRequest asks for a file. Without InParts, the answer has the whole file.
type readRequest struct {
	fileName
	InParts bool  `json:"in_parts,omitempty"`
	Offset  int64 `json:"offset,omitempty"`
}

// part returns a part of a large file without checking it. It returns nil if the file has to be read as a whole.
func (d *Dir) part(name string, offset int64) *content {
	if offset > 0 {
		memory.LimitGarbage()
	}
	d.writing.Lock()
	defer d.writing.Unlock()
	f, err := d.entry(name)
	if err != nil || !f.exists() || f.damaged || f.Sum == "" || f.Size <= partBytes || offset < 0 || offset >= f.Size {
		return nil
	}
	file, err := os.Open(d.pathOf(f))
	if err != nil {
		return nil
	}
	defer file.Close()
	data := make([]byte, min(partBytes, f.Size-offset))
	if _, err := file.ReadAt(data, offset); err != nil {
		return nil
	}
	return &content{File: f, Data: data, Total: f.Size}
}

// download returns the present version of another node's file.
func (r *Replicator) download(ctx context.Context, node string, name fileName) (*content, error) {
	first, err := ask(ctx, r, node, askRead, readRequest{fileName: name, InParts: true})
	if err != nil || first.Total <= 0 {
		return first, err
	}
	data := append(make([]byte, 0, min(first.Total, maxPreallocated)), first.Data...)
	for int64(len(data)) < first.Total {
		memory.LimitGarbage()
		next, err := ask(ctx, r, node, askRead, readRequest{fileName: name, InParts: true, Offset: int64(len(data))})
		if err != nil || next.Total <= 0 {
			return next, err
		}
		if next.Version != first.Version || len(next.Data) == 0 {
			break
		}
		data = append(data, next.Data...)
	}
	if !first.matches(data) { // it was replaced meanwhile, or is damaged, which the other node notices by reading all of it
		return ask(ctx, r, node, askRead, readRequest{fileName: name})
	}
	return &content{File: first.File, Data: data}, nil
}
