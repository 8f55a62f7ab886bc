package fsm

import "iter"

// chunkBytes is the size of an upload's parts. Each part is one op. They are small, because heartbeats and urgent writes must wait until a
// part has been written to the disks.
const chunkBytes = 64 << 10

// UploadOps iterates over the ops that make set the content of a list, except the last one, CommitList. They must be proposed one after the
// other, and can be repeated.
func UploadOps(upload, name, origin string, set PrefixSet) iter.Seq[Op] {
	return func(yield func(Op) bool) {
		if !yield(BeginList{Upload: upload, Name: name, Origin: origin}) {
			return
		}
		sequence := uint32(0)
		for part := range set.Packed(chunkBytes) {
			if !yield(AddListChunk{Upload: upload, Sequence: sequence, Prefixes: part}) {
				return
			}
			sequence++
		}
	}
}

// PatchFrom returns the op that changes the content of a list into set, if one op is enough.
func PatchFrom(l *List, old, set PrefixSet) (PatchList, bool) {
	op := PatchList{Name: l.Name, IfRevision: l.Revision}
	adds, removes := 0, 0
	for p, added := range Diff(old, set) {
		if added {
			op.Add = AppendPacked(op.Add, p)
			adds++
		} else {
			op.Remove = AppendPacked(op.Remove, p)
			removes++
		}
		if max(adds, removes) > MaxListPatch {
			return PatchList{}, false
		}
	}
	return op, true
}
