package demo

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/manual"
)

func printDemo(t console.Terminal, s fleet.Status) error {
	columns := []string{"NODE", "NAMESPACE", "AGENT", "API", "TOKEN"}
	if s.Nodes[0].Subnet != "" {
		columns = append(columns, "SUBNET")
	}
	table := cli.NewTable(t, columns...)
	for _, n := range s.Nodes {
		agent := "down"
		if n.PID != 0 {
			agent = fmt.Sprint("pid ", n.PID)
		}
		table.Row([]string{n.Name, n.Netns, agent, n.API, n.Token, n.Subnet}[:len(columns)]...)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	cli.Printf(t, "\n")
	columns = []string{"GUEST", "NAME", "NODE", "NAMESPACE", "ADDRESSES"}
	if isHoster(s) {
		columns = append(columns, "ACCOUNT", "MORE ADDRESSES")
	}
	table = cli.NewTable(t, columns...)
	for _, v := range s.Guests {
		table.Row([]string{v.VM, v.Name, v.Node, v.Netns, strings.Join(v.Addresses, " "), v.Owner, strings.Join(v.More, " ")}[:len(columns)]...)
	}
	return table.Flush()
}

func isHoster(s fleet.Status) bool { return len(s.Guests) > 0 && s.Guests[0].Owner != "" }

// PrintPage prints the address of the web page, and how to reach it from another computer. The last line is the command that creates the
// first user.
func PrintPage(t console.Terminal, self string, s fleet.Status) {
	n := s.Nodes[0]
	_, port, _ := strings.Cut(strings.TrimPrefix(n.API, "https://"), ":")
	cli.Printf(t, "\nThe web page is at %s/, as on every node; its certificate is from the demo's own CA.\n", n.API)
	cli.Printf(t, "If your browser is on another computer, run this there first:\n  %s\n", tunnel(port, os.Getenv("SSH_CONNECTION")))
	cli.Printf(t, "A user for the page:\n  PALISADE_SOCKET=%s %s user add admin --role admin\n", n.Socket, self)
}

// printSample prints what a new user needs to open a demo with sample data.
func printSample(t console.Terminal, self, state string, out demoUpOutput) {
	n := out.Nodes[0]
	if Rootless() {
		cli.Printf(t, "\nWithout root, the nodes detect floods but no spam or scans, and may lack some kinds of blocks (%s).\n",
			manual.Locate("docs/getting-started/demo.md"))
	}
	cli.Printf(t, "\nCommands:      export PATH=%s:$PATH PALISADE_SOCKET=%s\n", filepath.Dir(self), n.Socket)
	cli.Printf(t, "To remove it:  palisade demo down --state %s\n", state)
	cli.Printf(t, "Customer page: %s\n\n", out.CustomerPage)
	if connection := os.Getenv("SSH_CONNECTION"); connection != "" || os.Getenv("SUDO_USER") != "" { // sudo hides SSH_CONNECTION
		cli.Printf(t, "Over SSH:      %s\n", tunnel(n.API[strings.LastIndex(n.API, ":")+1:], connection))
	}
	cli.Printf(t, "Web page:      %s/ (accept the demo's own certificate)\n", n.API)
	cli.Printf(t, "User:          %s\nPassword:      %s\n", out.Login.User, out.Login.Password)
}

// tunnel returns the ssh command that makes a port of this machine available on the computer where the command is run. connection is the
// value of SSH_CONNECTION: it has the address by which the user reaches this machine.
func tunnel(port, connection string) string {
	host, err := os.Hostname()
	if err != nil {
		host = "SERVER"
	}
	sshd := ""
	if f := strings.Fields(connection); len(f) == 4 { // the client's address and port, and those of this machine
		if host = f[2]; f[3] != "22" {
			sshd = " -p " + f[3]
		}
	}
	return fmt.Sprintf("ssh%s -L %s:127.0.0.1:%[2]s %s@%s", sshd, port, cmp.Or(os.Getenv("SUDO_USER"), User(), "root"), host)
}

// printTries prints commands to try. They work in this order and without changes.
func printTries(t console.Terminal, self, state string, s fleet.Status) {
	if len(s.Guests) == 0 {
		return
	}
	guest, node := s.Guests[0], s.Nodes[len(s.Nodes)-1]
	destination := node.Name
	if guest.Node == destination {
		destination = s.Nodes[0].Name
	}
	var migrate, misbehave, suspend string // empty if this demo can't do it
	if destination != guest.Node && !isHoster(s) {
		migrate = fmt.Sprintf("%s demo migrate %s %s", self, guest.Name, destination)
	}
	if guest.Netns != "" && !Rootless() {
		misbehave = fmt.Sprintf("%s demo misbehave %s --for 20s; %[1]s incident ls", self, guest.Name)
	}
	heading, outside := "Try, as root:", "ip netns exec "+strings.TrimSuffix(s.Nodes[0].Netns, "1")+"0"
	if Rootless() {
		heading, outside = "Try:", self+" demo exec outside --"
	}
	if isHoster(s) {
		suspend = fmt.Sprintf("%s demo panel suspend bob-web; %s curl -sI %s", self, outside, s.Guests[2].Addresses[0])
	}
	cli.Printf(t, "\n%s\n", heading)
	for _, line := range []string{
		fmt.Sprintf("export PALISADE_DEMO=%s PALISADE_SOCKET=%s", state, node.Socket),
		fmt.Sprintf("%s block add %s --reason abuse --wait", self, guest.Name),
		fmt.Sprintf("%s ping -c 3 %s", outside, guest.Addresses[0]),
		migrate,
		fmt.Sprintf("%s explain --vm %s", self, guest.Name),
		fmt.Sprintf("%s unblock %s --reason abuse --wait", self, guest.Name),
		misbehave,
		suspend,
		self + " events",
	} {
		if line != "" {
			cli.Printf(t, "  %s\n", line)
		}
	}
}

// printSite prints where the example site is, and commands to try on it.
func printSite(t console.Terminal, self string, s fleet.Status) {
	if s.Site == nil {
		return
	}
	cli.Printf(t, "\nA small web site runs on two of three machines behind routers, and an entry host leads visitors to them.\n")
	cli.Printf(t, "Its address is %s in the demo's network, and %s on this machine. Try:\n", s.Site.Address, s.Site.Local)
	for _, line := range []string{
		fmt.Sprintf("curl %s %[1]s", s.Site.Local),
		"export PALISADE_SOCKET=" + s.Nodes[0].Socket,
		self + " host ls",
		self + " app scale hello --app-hosts 3",
		self + " app show hello",
		self + " app logs hello",
	} {
		cli.Printf(t, "  %s\n", line)
	}
}
