// Package sender tells the code that answers a question which node has sent it, as mutual TLS has authenticated that node.
package sender

import "context"

type key struct{}

// With returns the context for answering a question from another node.
func With(ctx context.Context, node string) context.Context {
	return context.WithValue(ctx, key{}, node)
}

// MaySpeakFor reports whether a question may make a statement in the name of a node. Another node may only speak for itself. A question
// that this node asks itself has no sender, and is trusted.
func MaySpeakFor(ctx context.Context, node string) bool {
	from, remote := ctx.Value(key{}).(string)
	return !remote || from == node
}
