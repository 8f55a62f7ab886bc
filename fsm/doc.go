// Package fsm is the replicated state machine. It has the objects of Palisade (nodes, VMs, blocks, protected prefixes), the commands that
// change them, immutable views of the state, and the feed of changes.
//
// The package uses no clock, I/O, goroutines, random numbers or logging. Time only comes with commands, set by the leader. Two nodes that
// have applied the same log have the same state, byte for byte, and the same state hash.
package fsm
