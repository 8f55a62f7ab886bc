package fleetconfig

import _ "embed" // for Recommended

// Recommended is the configuration that the command line prints, the demo applies, and whose policies the web page offers.
//
//go:embed recommended.toml
var Recommended string
