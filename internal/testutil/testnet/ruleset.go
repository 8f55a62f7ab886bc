package testnet

// ReloadRuleset saves the nftables ruleset as administrators do, and loads it again. The test ends if nft refuses its own output.
func (n Namespace) ReloadRuleset() {
	n.t.Helper()
	n.RunInput("flush ruleset\n"+n.Run("nft", "list", "ruleset"), "nft", "-f", "-")
}
