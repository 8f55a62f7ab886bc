// Package stream sends the committed log to the nodes that do not vote.
//
// A non-voter opens a stream to an upstream, which is a voter or another non-voter, and tells it which entry it has last. The upstream
// sends the following entries, or first a snapshot, from its own store. It also sends heartbeats, so that no node has to poll. They contain
// the leader, the term, the commit index, how long ago the leader was heard, and the path of nodes from a voter to the upstream.
//
// The nodes form a tree by themselves. Each node serves a limited number of non-voters. A full node refuses a newcomer, and names the nodes
// below it that are nearest to a free place. So the newcomer finds a place with about one call for each level of the tree. A node that
// finds itself in the path of a heartbeat leaves its upstream, which breaks cycles. A node that loses its upstream first asks the nodes
// above that one, and continues at its own index, while the nodes below it wait a moment before they look for another upstream, too.
//
// Streaming is safe because entries are committed and have checksums, and a node accepts only the entry with the next index. So the log of
// each node is a prefix of the fleet's log, as long as the upstreams are honest. A checksum is not a signature: a non-voter in hostile
// hands can send anything to those below it until it is retired. Their state hashes then differ.
//
// Rejected: a tree that is computed from the list of members, because each join would move many nodes, and nodes with different lists would
// build different trees; and sending entries on before they are on the node's own disk, because the nodes below could then be ahead of a
// node that has crashed.
package stream
