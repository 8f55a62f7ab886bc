package logstore

// Raft's keys for its last vote.
const (
	keyVoteTerm = "LastVoteTerm"
	keyVote     = "LastVoteCand"
)

// setVote completes a vote. Raft writes a vote's term and then its candidate. After a crash in between, the candidate of an earlier vote
// would have the vote of the new term, without a check of its log (raft pull request 747).
//
// raft-boltdb can't write two keys in one transaction, so SetUint64 keeps the term back, and setVote writes it last. A crash then leaves
// the new candidate with the term of the earlier vote. That does no harm: raft has stored its new current term before, and refuses all
// requests of earlier terms.
func (s *stable) setVote(candidate []byte) error {
	term := s.voteTerm.Swap(0)
	if err := s.set([]byte(keyVote), candidate); err != nil || term == 0 {
		return err
	}
	return s.setUint64([]byte(keyVoteTerm), term)
}
