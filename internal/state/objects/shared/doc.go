// Package shared declares the kinds of objects that more than one feature reads, or that the core needs even in a program without that
// feature, as package recovery does. A type here has the fields that others read. If the feature that writes a kind stores more, it uses
// objects.Extend. All other kinds are declared in their feature's kinds.go.
package shared

// repeatChange is the advice for changes that can depend on other things that the backup lacks.
const repeatChange = "repeat the change after the restore"
