//go:build race

package sandbox

// raceFactor leaves room for the shadow memory of the race detector.
const raceFactor = 4
