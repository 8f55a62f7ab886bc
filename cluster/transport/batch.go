package transport

import (
	"time"

	"github.com/hashicorp/raft"
)

const (
	// maxBatchBytes limits the commands in one message, except for a single larger one. Raft limits only their number, and a follower stores
	// nothing of a message that is interrupted. At 1 Mbit/s, this size takes two seconds.
	maxBatchBytes = 256 << 10
	// reportAfter is how long batches of one request are sent before raft is told how far the follower has come.
	reportAfter = time.Second
)

// batch returns a request with as many entries of req as fit into one message, after skipping some. The caller then checks inTerm.
func (t *Transport) batch(req *raft.AppendEntriesRequest, skip int) *raft.AppendEntriesRequest {
	end := skip
	for size := 0; end < len(req.Entries); end++ {
		size += len(req.Entries[end].Data)
		if size > maxBatchBytes && end > skip {
			break
		}
	}
	part := *req
	part.Entries = req.Entries[skip:end]
	if skip == 0 {
		return &part
	}
	part.PrevLogEntry, part.PrevLogTerm = req.Entries[skip-1].Index, req.Entries[skip-1].Term
	if r := t.Raft.Load(); r != nil {
		part.LeaderCommitIndex = r.CommitIndex() // with the old one, the follower would believe that it is up to date
	}
	return &part
}

// AppendEntries implements raft.Transport. It sends the entries in batches of limited size.
//
// On a slow link it returns early, and shortens req.Entries to those that the follower has stored. Raft reads req after the call, so it
// commits these and sends the rest next. TestRaftContinuesAfterAShortenedRequest fails with a version of raft that does not.
func (t *Transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	began := time.Now()
	for sent := 0; ; {
		part := t.batch(req, sent)
		if err := t.send(id, target, part, resp); err != nil || !resp.Success {
			return err
		}
		sent += len(part.Entries)
		if sent == len(req.Entries) {
			return nil
		}
		if time.Since(began) > reportAfter {
			req.Entries = req.Entries[:sent]
			return nil
		}
	}
}
