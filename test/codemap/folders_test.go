// Package codemap has the map of the code: the layer and the job of each folder, and the rules for imports between layers. Its tests
// check the source against the map, and generate the map in README.md.
package codemap

// A layer is a group of folders with the same rules. It may import only itself and the layers that are declared after it.
type layer int

const (
	tests layer = iota
	commands
	deployment
	agent
	features
	appHosts
	toolkit
	api
	services
	clients
	drivers
	state
	helpers
)

var layers = [...]struct{ title, job string }{
	tests:      {"Tests", "code that only tests use, including every package whose name ends in `test`"},
	commands:   {"Commands", "the programs, in `cmd`"},
	deployment: {"Deployment", "packages, the demo fleet, and modules for billing systems"},
	agent:      {"Agent", "runs one node"},
	features:   {"Features", "one capability each, in `feature/NAME`"},
	appHosts:   {"App hosts", "what runs on the machines that others lend, in `apphost`"},
	toolkit:    {"Feature toolkit", "the interface between the agent and features, and code that features share"},
	api:        {"API", "the HTTP server and the web page"},
	services:   {"Node services", "files on disk, questions to other nodes, and other services for the layers above"},
	clients:    {"API clients", "what a Go program needs to call the API"},
	drivers:    {"Drivers", "raft and gossip, nftables, and hypervisors"},
	state:      {"State", "the replicated state, and what is computed from it"},
	helpers:    {"Helpers", "small libraries that don't depend on the replicated state"},
}

// A folder includes its subfolders, except for those with their own row.
type folder struct {
	path  string
	layer layer
	job   string
}

// After a change, run: go test ./test/codemap -update
var folders = []folder{
	{"test", tests, "tests of the whole system, their rigs, and benchmarks; see [its README](test/README.md)"},
	{"internal/testutil", tests, "helpers for the tests of all packages"},
	{"deploy/demo", tests, "runs the demo or a test in an emulated VM, on machines that allow no namespaces"},

	{"cmd/palisade", commands, "the main program: the root of the command line, and the list of features"},
	{"cmd/palisade/internal/cli", commands, "what all commands share: global flags, output, exit codes, and the tags of the grammar"},
	{"cmd/palisade/internal/apicmd", commands, "the commands that only call the API"},
	{"cmd/palisade/internal/merge", commands, "carries the customers of one fleet over to another, through their APIs"},
	{"cmd/palisade/internal/machine", commands, "the commands that work on this machine, such as `agent`, `init`, `join` and `restore`"},
	{"cmd/palisade/internal/demo", commands, "the commands of the demo fleet"},
	{"cmd/libvirt-hook", commands, "libvirt's hook, as a separate program because that starts faster"},

	{"deploy", deployment, "Debian and RPM packages; files for Ansible, fail2ban, Grafana and Prometheus"},
	{"deploy/billing", deployment, "the modules for WHMCS and FOSSBilling, in PHP"},
	{"deploy/fleet", deployment, "builds a fleet on one machine, for the demo and the system tests"},
	{"deploy/fleet/cloudkernel", deployment, "finds the kernel that the QEMU guests of the demo and the tests boot"},
	{"deploy/fleet/mariadb", deployment, "starts a MariaDB server for the demo and the tests"},
	{"deploy/fleet/relay", deployment, "simulates delay and packet loss on kernels without netem"},

	{"agent", agent, "creates and connects all parts of a node, and runs the loops between them"},
	{"agent/enforcing", agent, "makes the node's kernel equal to the replicated state, and gives the receipts of blocks"},

	{"feature/allvms", features, "blocks on all VMs, such as a closed port 25, and their exceptions"},
	{"feature/response", features, "policies: automatic responses to incidents"},
	{"feature/antispoof", features, "lets VMs send only from their registered MAC and IP addresses"},
	{"feature/apps", features, "runs web apps on machines that other people own"},
	{"feature/backups", features, "scheduled backups"},
	{"feature/billing", features, "limits how many accounts a billing system can block in an hour"},
	{"feature/checklist", features, "tells admins which incidents are open, and what the setup still lacks"},
	{"feature/clock", features, "reports that the fleet's time is ahead of the voters' clocks, and lets an admin reset it"},
	{"feature/customer", features, "the page and the API for the hoster's customers"},
	{"feature/gate", features, "limits new connections to an attacked VM, while established ones pass"},
	{"feature/harms", features, "reports known harm to customers as a problem, and lets an admin dismiss it"},
	{"feature/health", features, "monitors a node's cores, memory, disks, NICs and services"},
	{"feature/keys", features, "replaces all keys that a voter's disk or a backup holds"},
	{"feature/lists", features, "lists of prefixes, and the feeds that fill them"},
	{"feature/move", features, "keeps a VM's addresses and connections when it migrates to another subnet"},
	{"feature/networks", features, "the list of private and shared networks"},
	{"feature/neutron", features, "learns from OpenStack's Neutron who holds which address"},
	{"feature/notify", features, "notifications by e-mail, SMS, chat and webhook"},
	{"feature/owners", features, "records who had which VM and address, and when"},
	{"feature/filters", features, "blocks that keep some senders away from a VM, an account or all VMs"},
	{"feature/profiles", features, "the names, e-mail addresses and languages of accounts"},
	{"feature/quota", features, "counts public traffic, enforces traffic quotas, and writes statements"},
	{"feature/recipes", features, "named templates for blocks"},
	{"feature/record", features, "writes traffic, health, blocks and incidents to MySQL or MariaDB"},
	{"feature/report", features, "receives abuse reports, and checks them against the counted traffic"},
	{"feature/sense", features, "monitors the traffic of VMs, and detects abuse and attacks"},
	{"feature/spread", features, "steers the packets of NICs with few queues to all cores"},
	{"feature/successor", features, "finds VMs that have replaced others, as after a reinstallation"},
	{"feature/timeline", features, "lists what happened in a period: incidents, blocks, changes and logins"},
	{"feature/upgrade", features, "makes an upgrade of the fleet final"},
	{"feature/upstream", features, "makes outside routers discard an attack, by BGP blackholing or FlowSpec"},
	{"feature/watch", features, "watch-only mode, in which nodes touch no packet"},

	{"apphost/host", appHosts, "joins a fleet, runs its assignments, and reports their status"},
	{"apphost/hostapi", appHosts, "the protocol between hosts and the fleet"},
	{"apphost/placement", appHosts, "runs one replica, or the proxy of an entry host"},
	{"apphost/container", appHosts, "runs a container with runc or crun"},
	{"apphost/entryhost", appHosts, "balances visitors' requests over an app's replicas"},
	{"apphost/image", appHosts, "reads and unpacks container images"},
	{"apphost/filetree", appHosts, "follows links in an image, and tells which of its files have changed"},
	{"apphost/tunnel", appHosts, "WireGuard tunnels between containers and entry hosts"},
	{"apphost/execstream", appHosts, "encodes the output and the result of `app exec`"},
	{"apphost/lender", appHosts, "decides which apps the owner of an app host lets run"},
	{"apphost/tarball", appHosts, "copies a volume's files to and from a tar archive"},

	{"agent/kit/edit", toolkit, "shared code of the commands `set` and `edit`"},
	{"agent/kit/feature", toolkit, "the interface between the agent and its features"},
	{"agent/kit/listfile", toolkit, "reads a file of addresses, for lists and for bulk blocks"},
	{"agent/kit/lockout", toolkit, "tells which API clients a rotation of keys would lock out"},
	{"agent/kit/reconcile", toolkit, "runs the loops of features"},
	{"feature/internal/customers", toolkit, "signed URLs of customers' pages, and customers' replies that a problem is fixed"},
	{"feature/internal/kinds", toolkit, "says which kinds of incidents a stored setting for all kinds includes"},
	{"feature/internal/stored", toolkit, "asks the fleet about the files of a durable store"},
	{"feature/internal/usage", toolkit, "the counts of traffic and connections that features share"},

	{"httpapi", api, "the `/v1` API: logins, roles, and one package for each resource"},
	{"web", api, "the web page: its source in `ui`, and the embedded build"},

	{"enforce/boot", services, "stores the kernel's rules on disk for the next boot"},
	{"enforce/restrict", services, "enforces the restrictions of features with the promises of a block"},
	{"internal/node/audit", services, "stores the audit log on the node's disk"},
	{"internal/node/backup", services, "reads and writes encrypted backups"},
	{"internal/node/fanout", services, "asks many nodes the same question"},
	{"internal/node/filestore", services, "durable stores for data that is too large for the raft log"},
	{"internal/node/links", services, "watches the node's network interfaces"},
	{"internal/node/nodereport", services, "carries each node's reports to the leader"},

	{"httpapi/client", clients, "the Go client"},
	{"httpapi/wire", clients, "the JSON documents of the API"},

	{"cluster", drivers, "raft, gossip, calls between nodes, and the log for non-voters"},
	{"enforce/canary", drivers, "verifies with test packets that the kernel drops what it should"},
	{"enforce/nft", drivers, "writes rules and elements to nftables, and reads them back"},
	{"internal/inventory", drivers, "finds the node's VMs, with one driver for each hypervisor"},

	{"agent/recovery", state, "computes what a restore would lose, and what a recovery has lost"},
	{"enforce", state, "computes the kernel's elements from the state, without I/O"},
	{"fsm", state, "the replicated state: commands, snapshots, views, changes. No clock, I/O, goroutines, randomness or logs"},
	{"internal/state/actors", state, "names actors for people, and reads the names that they type"},
	{"internal/state/addrscope", state, "defines which traffic of a VM is public"},
	{"internal/state/bans", state, "defines what fail2ban, CrowdSec and similar programs may block"},
	{"internal/state/causes", state, "says which blocks restrict a VM, why, and what ends them"},
	{"internal/state/dependency", state, "names the outside servers that a node needs, so that feeds spare them"},
	{"internal/state/fleetconfig", state, "reads and writes the fleet's configuration file"},
	{"internal/state/floor", state, "raises the log of an old fleet to the lowest format that this build writes"},
	{"internal/state/follow", state, "lets periodic work read only what has changed"},
	{"internal/state/gateallow", state, "says which sources pass a block of the kind `gate`"},
	{"internal/state/harm", state, "records what is known to be wrong for a customer, and tells when that is over"},
	{"internal/state/idscope", state, "keeps numbered VM ids unique, as those of Proxmox VE and OpenVZ"},
	{"internal/state/incident", state, "the types of incidents: abuse by VMs, and attacks on them"},
	{"internal/state/kernelgaps", state, "records which kinds of blocks the kernels of nodes lack"},
	{"internal/state/joining", state, "finds the blocks that would hit the VMs of a joining node by surprise"},
	{"internal/state/language", state, "the texts for customers, in each language"},
	{"internal/state/objects", state, "types and rules for the objects that features store"},
	{"internal/state/objects/shared", state, "the kinds of objects that several features or the core read"},
	{"internal/state/overview", state, "the documents that features add to `palisade status`"},
	{"internal/state/retention", state, "decides when a missing VM counts as deleted, and when it is archived"},
	{"internal/state/sealed", state, "encrypts secrets in the state"},
	{"internal/state/sharedconfig", state, "config keys that must be equal on all nodes"},
	{"internal/state/shutout", state, "finds the senders that one filter allows and another one shuts out"},
	{"internal/state/syncstate", state, "what the fleet remembers of each caller's `block sync`"},
	{"internal/state/tenancy", state, "the types for the history of VMs' names, accounts and addresses"},
	{"internal/state/vmdevice", state, "what a VM's devices other than NICs mean for blocks"},

	{"cluster/internal/hclogslog", helpers, "passes the logs of HashiCorp's libraries to `slog`"},
	{"enforce/page", helpers, "serves the suspension page to the visitors of redirected targets"},
	{"internal/linux/bootwait", helpers, "delays the hypervisor at boot until the agent can block VMs"},
	{"internal/linux/bridgeport", helpers, "reads and sets the options and VLANs of bridge ports"},
	{"internal/linux/cores", helpers, "reads the load of each core"},
	{"internal/linux/datadir", helpers, "wipes the data directory, and keeps it usable after root has written to it"},
	{"internal/linux/hook", helpers, "asks the agent for libvirt whether a VM may come to this node"},
	{"internal/linux/namespace", helpers, "creates network namespaces, and runs code in them"},
	{"internal/linux/netdump", helpers, "reads complete lists from the kernel by netlink"},
	{"internal/linux/packetsock", helpers, "sends and receives Ethernet frames"},
	{"internal/linux/routes", helpers, "reads the kernel's routing tables without copying them"},
	{"internal/linux/sandbox", helpers, "parses untrusted input in a child process with limits"},
	{"internal/linux/ufw", helpers, "the rules that ufw needs for the suspension page"},
	{"internal/pki", helpers, "certificates, join tokens and the encryption of secrets, without I/O"},
	{"internal/util/compressed", helpers, "reads files that may be compressed with gzip or zstd"},
	{"internal/util/configtype", helpers, "types for the values in config files"},
	{"internal/util/console", helpers, "the terminal through which commands call the API and print"},
	{"internal/util/dnsupdate", helpers, "sends dynamic DNS updates"},
	{"internal/util/errtext", helpers, "rewords the errors of Go's libraries for users"},
	{"internal/util/files", helpers, "writes files atomically; reads secrets and certificates"},
	{"internal/util/ipproto", helpers, "the names of IP protocols"},
	{"internal/util/jsonescape", helpers, "escapes the characters in JSON that terminals obey"},
	{"internal/util/jsonstream", helpers, "reads untrusted JSON in bounded memory"},
	{"internal/util/logs", helpers, "writes the log as text, as JSON or to the journal"},
	{"internal/util/loop", helpers, "pauses, wake-ups and backoff for goroutines"},
	{"internal/util/manual", helpers, "finds the installed manual"},
	{"internal/util/memory", helpers, "tunes the garbage collector to the load"},
	{"internal/util/networks", helpers, "parses prefixes, ranges, netmasks and wildcards"},
	{"internal/util/outbound", helpers, "connects to URLs that an admin has set, such as webhooks and feeds"},
	{"internal/util/platform", helpers, "names the platforms that manage VMs, and the accounts of their tenants"},
	{"internal/util/problemcodes", helpers, "the names of problems, and the web pages on which they are fixed"},
	{"internal/util/sender", helpers, "tells which node has sent a question"},
	{"internal/util/series", helpers, "keeps the latest values of a time series"},
	{"internal/util/stall", helpers, "ends transfers that make no progress"},
	{"internal/util/supervise", helpers, "confines a panic or a hang to its feature"},
	{"internal/util/text", helpers, "reads text and tables in common encodings, and formats text for display"},
	{"internal/util/wan", helpers, "the timeouts of calls between nodes"},
	{"internal/util/when", helpers, "parses times as people type them and as logs print them"},
}
