package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// raft-wal 0.4.1 does not fully recover its newest file, the tail. It seals a full tail by appending an index, and only then records the
// next file in its metadata. After a crash in between, it refuses every append. It does the same if the index is part of a torn write.
//
// A file has a header, followed by batches of frames. Each batch ends with a commit frame that has the batch's CRC.
const (
	fileHeaderBytes  = 32
	frameHeaderBytes = 8 // the type, three unused bytes, and the length or CRC; frames are padded to a multiple of this size
)

// tailScan describes the tail up to its last complete batch.
type tailScan struct {
	entries    uint64
	indexStart uint64 // offset of the index; 0 unless the file is sealed
	end        int64
	tornBytes  int64 // length of the incomplete write that follows end
}

// recoverTail finishes an interrupted rotation, and describes the file to which the WAL will append.
func recoverTail(dir string, meta types.MetaStore) (tailScan, error) {
	state, err := meta.Load(dir)
	if err != nil || len(state.Segments) == 0 {
		return tailScan{}, err
	}
	tail := &state.Segments[len(state.Segments)-1]
	content, err := os.ReadFile(filepath.Join(dir, segment.FileName(*tail)))
	if errors.Is(err, fs.ErrNotExist) {
		return tailScan{}, nil // the WAL creates a missing tail
	}
	if err != nil {
		return tailScan{}, err
	}
	scan := scanTail(content)
	if scan.indexStart == 0 {
		return scan, nil
	}
	next, now := tail.BaseIndex+scan.entries, time.Now()
	tail.MaxIndex, tail.IndexStart, tail.SealTime = next-1, scan.indexStart, now
	state.Segments = append(state.Segments, types.SegmentInfo{
		ID: state.NextSegmentID, BaseIndex: next, MinIndex: next, Codec: tail.Codec, SizeLimit: tail.SizeLimit, CreateTime: now,
	})
	state.NextSegmentID++
	return tailScan{}, meta.CommitState(state)
}

// scanTail finds the last batch with a correct CRC. A wrong CRC before that batch is not a torn write but damage, so those entries stay
// in the log, where checkEntries finds them.
func scanTail(content []byte) tailScan {
	var complete, seen tailScan
	table := crc32.MakeTable(crc32.Castagnoli)
frames:
	for offset := int64(fileHeaderBytes); offset+frameHeaderBytes <= int64(len(content)); {
		value, body := binary.LittleEndian.Uint32(content[offset+4:]), offset+frameHeaderBytes
		length := (int64(value) + frameHeaderBytes - 1) / frameHeaderBytes * frameHeaderBytes
		switch content[offset] {
		case segment.FrameEntry:
			seen.entries++
		case segment.FrameIndex:
			seen.indexStart = uint64(body)
		case segment.FrameCommit:
			batch := content[seen.end:offset]
			seen.end, length = body, 0
			if crc32.Checksum(batch, table) == value {
				complete = seen
			}
		default:
			break frames
		}
		offset = body + length
	}
	if rest := content[complete.end:]; bytes.Count(rest, []byte{0}) < len(rest) { // much faster than TrimRight
		complete.tornBytes = int64(len(bytes.TrimRight(rest, "\x00")))
	}
	return complete
}

// tornFile hides a torn write from the WAL, and erases it before the first append. It is not erased at once, because it may turn out to be
// damage, and a store that is set aside should keep all its data.
type tornFile struct {
	types.WritableFile
	scan   tailScan
	erased atomic.Bool
}

func (f *tornFile) ReadAt(b []byte, off int64) (int, error) {
	n, err := f.WritableFile.ReadAt(b, off)
	if visible := max(f.scan.end-off, 0); visible < int64(n) && !f.erased.Load() {
		clear(b[visible:n])
	}
	return n, err
}

func (f *tornFile) WriteAt(b []byte, off int64) (int, error) {
	if !f.erased.Load() {
		_, err := f.WritableFile.WriteAt(make([]byte, f.scan.tornBytes), f.scan.end)
		if err := errors.Join(err, f.Sync()); err != nil {
			return 0, err
		}
		f.erased.Store(true)
	}
	return f.WritableFile.WriteAt(b, off)
}
