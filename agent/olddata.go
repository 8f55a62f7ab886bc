package agent

// NftablesConfig lets config files of 0.10.0 open.
type NftablesConfig struct {
	// Events made the agent listen to the kernel's events. The agent warns that it has no effect.
	Events bool `toml:"events"`
}
