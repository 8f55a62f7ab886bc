package apps

import "github.com/palisade/palisade/feature/apps/internal/state"

// Programs outside this module may use these names. App, Host and Place are not aliases, so that their methods stay internal.

// App is a container image, and how many hosts run it.
type App state.App

// Certificate is a certificate with its key.
type Certificate = state.Certificate

// Domain is a host name of a customer that leads to an app.
type Domain = state.Domain

// Entry is an app of an account on a host.
type Entry = state.Entry

// FailedVersion is a version of an app that did not start, so that the app has gone back to the one before.
type FailedVersion = state.FailedVersion

// Host is a machine that somebody lends to the fleet.
type Host state.Host

// Ledger has what apps have used on one host in one month.
type Ledger = state.Ledger

// Place is an app's front or back on a host.
type Place state.Place

// Release is the newest version of an app that has worked.
type Release = state.Release

// Role is what a host does.
type Role = state.Role

// Web has the settings about host names that all nodes must agree on.
type Web = state.Web
