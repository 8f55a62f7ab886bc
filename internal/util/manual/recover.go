package manual

// Recover has the commands with which a node continues as the only voter.
const Recover = "systemctl stop palisade; palisade recover; systemctl start palisade"

// LostVoter says how to go on when a fleet's only voter does not answer. survivor names the node on which to recover.
func LostVoter(voter, survivor string) string {
	return "Start the only voter, " + voter + ", or repair the network. If it is lost, make sure that it is off, and run on " + survivor +
		": " + Recover
}
