package test

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
)

const module = "github.com/palisade/palisade/"

// mayImport returns for each room which other rooms it may import. A room is a package with its subpackages, except for those that have a
// line of their own. CONTRIBUTING.md says what each is for.
func mayImport() map[string][]string {
	return map[string][]string{
		"cmd/palisade": {"internal/lockout", "internal/fleetconfig",
			"feature/keys", "internal/listfile", "cmd/palisade/internal/setup", "inventory/incus", "internal/when",
			"feature/profiles",
			"agent", "feature", "feature/answer", "feature/antispoof", "feature/apps", "feature/billing", "feature/gate",
			"feature/health", "feature/lists", "feature/move", "feature/notify", "feature/record", "feature/sense", "feature/spread",
			"feature/successor", "feature/timeline", "feature/upgrade", "feature/upstream", "audit", "backup", "httpapi/client", "httpapi/wire",
			"deploy/fleet", "internal/configtype", "internal/files", "internal/hook", "internal/logs", "internal/text", "internal/bootwait",
			"internal/dnsupdate", "internal/networks", "feature/watch", "feature/allvms", "feature/quota", "feature/customer", "feature/report",
			"feature/owners", "feature/recipes", "feature/networks", "feature/neutron", "internal/loop",
			"feature/backups", "feature/checklist", "feature/clock", "internal/overview", "internal/relay",
			"internal/filestore", "internal/datadir", "cmd/palisade/internal/uninstall"},
		"cmd/palisade/internal/uninstall": {"internal/datadir", "feature", "internal/loop", "internal/netdump"},
		"cmd/palisade/internal/setup": {"internal/ufw",
			"agent", "enforce/nft", "enforce/table", "internal/hook", "internal/links", "internal/namespace",
			"feature/sense/count", "internal/loop", "inventory", "backup", "cluster", "cluster/members", "fsm", "internal/files",
			"internal/idscope"},
		"internal/listfile":  {"fsm", "feature/lists", "internal/text", "internal/jsonstream"},
		"internal/language":  {"fsm", "internal/text"},
		"internal/objects":   {"fsm", "feature/incident", "feature/tenancy"},
		"internal/sealed":    {"fsm", "pki"},
		"feature/keys":       {"internal/lockout", "fsm", "feature", "httpapi", "httpapi/wire", "internal/loop", "internal/text"},
		"internal/reconcile": {"fsm", "feature", "internal/loop", "internal/text"},
		"internal/fanout":    {"fsm", "httpapi/wire"},
		"internal/datadir":   {"internal/files"},
		"internal/supervise": {},
		"internal/manual":    {},
		"internal/sender":    {},
		"internal/edit":      {"feature", "httpapi/wire", "internal/text"},
		"internal/when":      {"internal/configtype"},

		"internal/dependency": {"fsm"},
		"internal/lockout":    {"feature", "httpapi/wire", "internal/text"},

		"internal/overview": {"fsm"},
		"feature/clock":     {"fsm", "feature", "httpapi", "httpapi/wire", "internal/text"},
		"feature/checklist": {"fsm", "feature", "httpapi", "internal/overview", "internal/syncstate"},
		"feature/backups": {"fsm", "feature", "backup", "httpapi", "httpapi/wire", "internal/files", "internal/loop", "internal/overview",
			"internal/text", "internal/when"},

		"cmd/libvirt-hook":  {"internal/hook"},
		"billing":           {},
		"billing/whmcstest": {"billing"},
		"billing/zip":       {"billing"},
		"feature/profiles": {"fsm", "feature", "httpapi", "httpapi/wire", "internal/syncstate",
			"internal/text"},
		"feature/billing": {"internal/causes", "internal/retention",
			"fsm", "feature", "feature/tenancy", "httpapi", "httpapi/wire", "internal/loop", "internal/syncstate",
			"internal/text"},
		"feature": {"fsm", "httpapi", "enforce", "enforce/table", "internal/links",
			"internal/restrict",
			"internal/filestore", "internal/nodereport", "internal/fanout"},
		"feature/answer": {"internal/retention", "internal/fleetconfig",
			"fsm", "feature", "internal/loop", "feature/internal/customers", "enforce", "enforce/table", "feature/incident",
			"feature/internal/kinds", "feature/tenancy", "internal/when",
			"httpapi", "httpapi/wire", "internal/text", "internal/causes",
			"internal/restrict"},
		"feature/allvms": {"fsm", "feature", "enforce", "enforce/table", "internal/restrict", "httpapi", "httpapi/wire", "internal/links",
			"internal/text", "internal/vmdevice"},
		"feature/quota": {"internal/syncstate",
			"feature", "feature/incident", "feature/internal/stored", "feature/internal/usage",
			"feature/quota/internal/archive", "feature/quota/internal/bill", "feature/quota/internal/ledger",
			"feature/quota/internal/metering", "feature/quota/internal/state", "feature/quota/internal/statements", "feature/tenancy", "fsm",
			"httpapi", "httpapi/wire", "internal/causes", "internal/filestore", "internal/loop", "internal/nodereport", "internal/restrict",
			"internal/text"},
		"feature/quota/internal/state": {"feature", "feature/internal/usage", "feature/quota/internal/bill", "feature/tenancy", "fsm",
			"httpapi/wire", "internal/nodereport"},
		"feature/quota/internal/ledger": {"feature", "feature/incident", "feature/internal/stored", "feature/internal/usage",
			"feature/quota/internal/bill", "feature/quota/internal/state", "feature/tenancy", "fsm", "internal/filestore",
			"internal/nodereport", "internal/restrict"},
		"feature/quota/internal/metering": {"internal/netdump",
			"enforce/table", "feature", "feature/internal/usage", "feature/quota/internal/bill",
			"feature/quota/internal/ledger", "feature/quota/internal/state", "fsm", "httpapi", "internal/filestore", "internal/links",
			"internal/loop", "internal/restrict", "internal/text"},
		"feature/quota/internal/statements": {"feature", "feature/internal/stored", "feature/internal/usage",
			"feature/quota/internal/archive", "feature/quota/internal/bill", "feature/quota/internal/ledger", "feature/quota/internal/state",
			"feature/tenancy", "fsm", "httpapi/wire", "internal/fanout", "internal/filestore", "internal/restrict"},
		"feature/quota/internal/archive": {"fsm", "feature", "httpapi/wire", "internal/fanout", "internal/filestore", "internal/loop"},
		"feature/quota/internal/bill":    {"fsm"},
		"feature/customer": {"fsm", "feature", "feature/incident", "feature/internal/customers", "feature/internal/kinds", "feature/tenancy",
			"httpapi", "httpapi/login", "httpapi/wire", "internal/loop", "internal/text", "internal/causes", "internal/retention"},
		"feature/report": {"fsm", "feature", "feature/incident", "feature/internal/customers", "feature/internal/usage", "feature/tenancy",
			"feature/report/internal/parse", "feature/report/internal/record", "httpapi", "httpapi/login", "httpapi/wire", "internal/files",
			"internal/loop", "internal/text", "internal/retention", "internal/when", "internal/memory", "internal/sandbox",
			"internal/filestore", "feature/internal/stored", "internal/nodereport", "internal/fanout"},
		"feature/report/internal/parse":  {"internal/sandbox", "internal/text", "internal/when"},
		"feature/report/internal/record": {},
		"feature/internal/customers":     {"fsm", "feature", "feature/incident", "feature/tenancy", "internal/causes", "httpapi", "httpapi/wire"},
		"internal/restrict": {"fsm", "enforce", "enforce/boot", "enforce/table", "internal/links", "internal/loop", "internal/text",
			"internal/addrscope"},
		"internal/nodereport": {"fsm", "internal/sender", "internal/loop", "internal/fanout"},
		"internal/follow":     {"fsm"},
		"internal/stall":      {},
		"internal/wan":        {},
		"internal/relay":      {},
		"internal/filestore": {"fsm", "internal/stall", "internal/sender", "internal/memory", "internal/files", "internal/loop",
			"internal/fanout", "internal/text"},
		"feature/internal/stored": {"internal/fanout", "fsm", "feature", "httpapi", "httpapi/wire", "internal/filestore", "internal/nodereport"},
		"feature/internal/usage":  {"fsm", "feature", "feature/incident"},
		"feature/internal/kinds":  {"fsm", "feature", "feature/incident"},
		"feature/antispoof": {"fsm", "feature", "enforce", "enforce/table", "httpapi", "httpapi/wire",
			"internal/fanout", "internal/netdump", "internal/restrict", "internal/text"},
		"feature/gate": {"fsm", "feature", "enforce", "enforce/table", "feature/incident", "internal/loop",
			"internal/restrict", "feature/internal/usage", "internal/gateallow"},
		"feature/health": {"fsm", "feature", "httpapi", "httpapi/wire", "internal/configtype", "internal/cores",
			"internal/loop", "internal/series", "internal/fanout", "internal/text"},
		"feature/incident": {"fsm", "feature/tenancy"},
		"feature/lists": {"internal/nodereport", "internal/when", "internal/listfile", "internal/jsonstream",
			"internal/bans", "fsm", "feature", "httpapi", "httpapi/wire", "internal/networks", "internal/outbound", "internal/text",
			"internal/loop", "internal/fanout"},
		"feature/move": {"internal/retention", "internal/bridgeport", "internal/routes",
			"fsm", "feature", "enforce/table", "httpapi", "httpapi/wire", "internal/dnsupdate", "internal/links",
			"internal/loop", "internal/netdump", "internal/text", "internal/packetsock", "internal/fanout", "internal/platform",
			"internal/fanout"},
		"feature/networks": {"internal/bans", "fsm", "feature", "httpapi", "httpapi/wire", "internal/loop", "internal/netdump", "internal/text"},
		"feature/notify": {"internal/retention",
			"fsm", "feature", "feature/internal/customers", "feature/incident", "feature/internal/kinds",
			"feature/tenancy", "httpapi", "httpapi/wire", "internal/configtype", "internal/causes",
			"internal/files", "internal/loop", "internal/outbound", "internal/series", "internal/text", "feature/internal/usage",
			"internal/nodereport", "internal/fanout"},
		"feature/owners":  {"fsm", "feature", "feature/tenancy", "httpapi", "httpapi/wire", "internal/loop", "internal/text"},
		"feature/neutron": {"fsm", "feature", "feature/tenancy", "httpapi", "httpapi/wire", "internal/platform", "internal/text"},
		"feature/recipes": {"fsm", "feature", "httpapi", "httpapi/wire"},
		"feature/record": {"fsm", "feature", "feature/incident", "feature/tenancy", "httpapi", "httpapi/wire", "internal/files",
			"internal/loop", "internal/text", "feature/internal/usage",
			"internal/filestore", "internal/fanout"},
		"feature/sense": {"fsm", "feature", "feature/incident", "feature/tenancy", "feature/sense/count", "httpapi", "httpapi/wire",
			"internal/loop", "internal/netdump", "internal/series", "internal/files", "internal/text", "internal/restrict",
			"feature/internal/usage", "internal/addrscope",
			"internal/filestore", "feature/internal/stored", "internal/nodereport", "internal/fanout"},
		"feature/sense/count": {"fsm", "internal/addrscope"},
		"internal/bans":       {"fsm"},
		"internal/addrscope":  {"fsm"},
		"internal/gateallow":  {"fsm"},
		"feature/spread": {"fsm", "feature", "httpapi", "httpapi/wire", "internal/cores", "internal/files", "internal/loop",
			"internal/filestore", "internal/fanout"},
		"feature/successor": {"feature/incident", "internal/causes", "internal/syncstate",
			"internal/retention", "fsm", "feature", "httpapi", "httpapi/wire", "internal/loop", "internal/text"},
		"feature/tenancy": {"fsm"},
		"feature/timeline": {"fsm", "feature", "feature/incident", "httpapi", "httpapi/wire", "internal/loop", "internal/text",
			"internal/nodereport", "internal/causes", "feature/internal/customers", "internal/when", "internal/bans"},
		"feature/upgrade": {"fsm", "feature", "feature/internal/kinds", "httpapi", "httpapi/wire", "internal/loop", "internal/text",
			"internal/when"},
		"feature/upstream": {"fsm", "feature", "feature/incident", "httpapi", "httpapi/wire", "internal/files", "internal/loop",
			"internal/text", "internal/fanout"},
		"agent/internal/crashes": {"fsm", "feature", "internal/files", "internal/loop", "internal/text"},
		"agent/internal/supervisor": {"fsm", "feature", "enforce/table", "httpapi", "httpapi/wire", "internal/filestore", "internal/loop",
			"internal/nodereport", "internal/restrict", "internal/text"},
		"agent": {"internal/routes", "internal/ufw", "internal/fleetconfig", "internal/bootwait",
			"agent/internal/crashes", "agent/internal/supervisor", "agent/internal/lifecycle", "internal/datadir", "internal/idscope",
			"agent/certs", "agent/enforcing", "agent/guests", "agent/links", "agent/ruleset", "agent/schedule", "agent/trail",
			"agent/watchdog", "internal/links", "internal/loop", "internal/memory", "fsm", "feature", "pki", "audit", "backup", "recovery",
			"cluster", "enforce", "enforce/canary", "enforce/nft", "enforce/page", "inventory", "inventory/exec", "inventory/libvirt",
			"inventory/incus", "internal/platform", "internal/bridgeport",
			"inventory/openvz", "inventory/proxmox", "inventory/static", "httpapi", "httpapi/login", "web", "internal/configtype", "internal/files",
			"agent/internal/statecheck", "agent/internal/configwatch",
			"internal/hook", "internal/logs", "internal/netdump", "httpapi/wire", "agent/internal/standin", "agent/internal/passive",
			"internal/restrict", "enforce/table", "internal/text",
			"internal/filestore", "internal/nodereport", "internal/vmdevice", "internal/fanout"},
		"agent/certs": {"fsm", "pki", "internal/files", "internal/loop"},
		"agent/drops": {"fsm", "enforce", "internal/loop", "internal/series"},
		"agent/enforcing": {"agent/drops", "agent/watchdog", "fsm", "feature", "enforce", "enforce/nft", "internal/loop", "internal/text",
			"internal/restrict", "internal/vmdevice", "internal/idscope"},
		"agent/guests": {"internal/idscope", "internal/syncstate", "internal/retention",
			"fsm", "enforce", "inventory", "internal/links", "internal/loop", "internal/text", "internal/packetsock",
			"internal/platform", "internal/idscope"},
		"agent/links":    {"fsm", "enforce/canary", "enforce/nft", "internal/links", "internal/loop", "internal/routes"},
		"agent/ruleset":  {"fsm", "enforce", "enforce/boot", "enforce/nft", "internal/loop", "internal/idscope"},
		"agent/schedule": {"fsm", "internal/loop", "internal/retention"},
		"agent/watchdog": {"fsm", "cluster", "feature", "enforce/canary", "internal/loop", "internal/text"},
		"agent/trail":    {"internal/stall", "fsm", "audit", "httpapi", "internal/loop"},
		"web":            {},
		"fsm":            {},
		"pki":            {},
		"audit":          {"fsm", "internal/bans", "internal/files"},
		"backup": {"fsm", "internal/text",
			"internal/filestore"},
		"recovery": {"fsm", "enforce"},
		"cluster": {"cluster/apply", "cluster/gossip", "cluster/identity", "cluster/internal", "cluster/logstore", "cluster/members",
			"cluster/peer", "cluster/quorum", "cluster/stream", "cluster/transport", "fsm", "pki", "internal/files",
			"internal/hclogslog", "internal/loop", "internal/idscope", "internal/sender", "internal/text"},
		"cluster/apply":    {"cluster/internal", "cluster/logstore", "cluster/quorum", "fsm"},
		"cluster/gossip":   {"cluster/internal", "cluster/members", "fsm", "pki", "internal/files", "internal/hclogslog"},
		"cluster/identity": {"cluster/members", "pki", "internal/files"},
		"cluster/internal": {},
		"cluster/logstore": {"fsm", "pki", "internal/files", "internal/hclogslog", "internal/loop"},
		"cluster/members":  {"cluster/internal", "fsm", "pki", "internal/files"},
		"cluster/peer": {"cluster/identity", "cluster/internal", "cluster/members", "fsm", "pki", "internal/hclogslog", "internal/loop",
			"internal/stall"},
		"cluster/quorum":    {},
		"cluster/stream":    {"cluster/apply", "cluster/internal", "cluster/logstore", "cluster/peer", "cluster/quorum", "internal/loop"},
		"cluster/transport": {"cluster/members", "internal/loop"},
		"enforce":           {"fsm", "internal/idscope", "internal/addrscope", "internal/gateallow"},
		"enforce/nft":       {"enforce", "enforce/internal/testpacket", "enforce/table", "fsm", "internal/netdump"},
		"enforce/boot":      {"enforce", "fsm", "internal/files"},
		"enforce/canary":    {"enforce", "enforce/internal/testpacket", "fsm"},
		"enforce/page":      {},
		"enforce/table":     {"enforce"},
		"inventory/incus":   {"fsm", "inventory", "internal/idscope", "internal/loop", "internal/platform", "internal/vmdevice"},
		"inventory": {"fsm", "internal/configtype", "internal/idscope", "internal/loop", "internal/platform", "internal/text",
			"internal/vmdevice"},
		"httpapi": {"fsm", "pki", "httpapi/login", "httpapi/wire", "httpapi/internal/api", "httpapi/internal/lookup", "httpapi/internal/access",
			"httpapi/internal/audit", "httpapi/internal/config",
			"httpapi/internal/blocks", "httpapi/internal/events", "httpapi/internal/fleet", "httpapi/internal/vms", "internal/fanout"},
		// No resource of the API imports another.
		"httpapi/internal/api": {"fsm", "pki", "httpapi/wire", "httpapi/login", "internal/loop", "internal/networks", "internal/text",
			"internal/causes", "internal/restrict", "httpapi/internal/receipts", "internal/retention", "internal/vmdevice",
			"internal/fanout", "internal/platform"},
		"httpapi/internal/config": {"fsm", "httpapi/wire", "httpapi/internal/api", "internal/fleetconfig", "internal/when"},
		"internal/fleetconfig":    {"fsm", "internal/text"},
		"httpapi/internal/lookup": {"fsm", "httpapi/internal/api", "internal/text"},
		"httpapi/internal/access": {"fsm", "pki", "httpapi/wire", "httpapi/login", "httpapi/internal/api", "internal/loop", "internal/text"},
		"httpapi/internal/audit": {"fsm", "audit", "httpapi/wire", "httpapi/internal/api", "httpapi/internal/lookup", "internal/text",
			"internal/bans"},
		"httpapi/internal/services": {"internal/platform", "fsm", "httpapi/wire", "internal/retention", "internal/syncstate", "internal/text"},
		"httpapi/internal/blocks": {"internal/bans", "httpapi/internal/services",
			"fsm", "httpapi/wire", "httpapi/internal/api", "httpapi/internal/lookup", "internal/text",
			"internal/syncstate", "httpapi/internal/receipts", "internal/retention", "internal/causes", "internal/fanout"},
		"httpapi/internal/receipts": {"fsm", "httpapi/wire", "internal/vmdevice"},
		"httpapi/internal/events":   {"fsm", "internal/bans", "httpapi/wire", "httpapi/internal/api"},
		"httpapi/internal/fleet": {"fsm", "pki", "internal/retention", "httpapi/wire", "httpapi/internal/api", "internal/text",
			"httpapi/internal/receipts", "internal/fanout"},
		"httpapi/internal/vms": {"internal/retention", "internal/syncstate",
			"fsm", "httpapi/wire", "httpapi/internal/api", "httpapi/internal/lookup", "internal/text",
			"httpapi/internal/receipts", "internal/when", "internal/causes", "internal/idscope"},
		"httpapi/login":  {},
		"httpapi/wire":   {"internal/configtype"},
		"httpapi/client": {"httpapi/wire", "internal/loop"},
		"deploy/fleet": {"httpapi/client", "inventory/static", "inventory", "fsm", "internal/mariadb", "internal/namespace",
			"internal/cloudkernel", "internal/packetsock", "internal/relay"},
		"internal/testutil/shop":        {"billing/whmcstest"},
		"internal/testutil/probe":       {},
		"internal":                      {},
		"internal/hclogslog":            {},
		"internal/causes":               {"fsm"},
		"internal/sandbox":              {},
		"internal/jsonstream":           {},
		"internal/cores":                {},
		"internal/files":                {"internal/text"},
		"internal/links":                {"fsm", "internal/loop", "internal/netdump"},
		"internal/loop":                 {},
		"internal/routes":               {},
		"internal/ufw":                  {},
		"internal/netdump":              {},
		"internal/networks":             {},
		"internal/mariadb":              {},
		"internal/memory":               {"internal/loop"},
		"internal/configtype":           {"internal/networks"},
		"internal/testutil/fsmtest":     {"fsm"},
		"internal/testutil/crashtest":   {"internal/testutil/testenv"},
		"internal/testutil/openvswitch": {"internal/testutil/wait"},
		"internal/testutil/featuretest": {"fsm", "feature",
			"internal/restrict", "enforce", "internal/links", "internal/nodereport"},
		"internal/testutil/wait":     {"internal/loop"},
		"internal/namespace":         {},
		"internal/bridgeport":        {"internal/netdump"},
		"internal/packetsock":        {},
		"internal/testutil/nstest":   {"internal/testutil/emulator", "internal/cloudkernel", "internal/namespace", "internal/testutil/testenv"},
		"internal/testutil/testenv":  {"internal/testutil/tier"},
		"internal/testutil/tier":     {},
		"internal/testutil/emulator": {"internal/cloudkernel"},
		"deploy/demo":                {"internal/cloudkernel", "internal/testutil/emulator"},
		"internal/testutil/replay":   {"internal/testutil/testnet", "internal/testutil/wait"},
		"internal/testutil/testnet":  {"internal/testutil/wait", "internal/namespace", "internal/testutil/nstest"},
		"internal/hook":              {"internal/configtype", "internal/text"},
		"internal/bootwait":          {"internal/loop"},
		"internal/logs":              {},
		"internal/syncstate":         {"fsm", "internal/retention"},
		"internal/series":            {},
		"internal/outbound":          {},
		"internal/platform":          {},
		"internal/idscope":           {"fsm"},
		"internal/retention":         {"feature/incident", "fsm", "internal/idscope", "internal/platform"},
		"internal/text":              {},
		"test":                       {"*"},

		"feature/apps": {"feature", "feature/apps/domain", "feature/apps/hostapi", "feature/apps/internal/apitypes",
			"feature/apps/internal/assign", "feature/apps/internal/certs", "feature/apps/internal/cli", "feature/apps/internal/imagestore",
			"feature/apps/internal/live", "feature/apps/internal/logstore", "feature/apps/internal/metering",
			"feature/apps/internal/execstream",
			"feature/apps/internal/placement", "feature/apps/internal/quota", "feature/apps/internal/state", "feature/apps/internal/vmlink",
			"fsm", "httpapi", "httpapi/wire", "internal/fanout", "internal/filestore", "internal/nodereport", "internal/restrict",
			"internal/retention", "internal/text"},
		"feature/apps/internal/state":    {"feature", "feature/apps/hostapi", "fsm", "internal/filestore", "internal/loop"},
		"feature/apps/internal/apitypes": {"feature/apps/hostapi", "feature/apps/internal/state", "httpapi", "httpapi/wire"},
		"feature/apps/internal/imagestore": {"internal/stall",
			"feature", "feature/apps/hostapi", "feature/apps/image", "fsm", "internal/filestore",
			"internal/loop", "internal/sandbox"},
		"feature/apps/internal/logstore": {"feature/apps/hostapi", "feature/apps/internal/state", "fsm", "internal/filestore"},
		"feature/apps/internal/cli": {"feature", "feature/apps/host", "feature/apps/hostapi", "feature/apps/internal/apitypes",
			"feature/apps/internal/execstream", "feature/apps/internal/tarball",
			"feature/apps/internal/registry", "feature/apps/internal/state", "httpapi/wire", "internal/loop", "internal/text", "internal/when"},
		"feature/apps/internal/registry": {"internal/loop", "internal/text"},
		"feature/apps/internal/live": {"feature", "feature/apps/hostapi", "feature/apps/internal/state", "fsm", "internal/fanout",
			"internal/nodereport"},
		"feature/apps/internal/assign": {"feature/apps/hostapi", "feature/apps/internal/state", "fsm"},
		"feature/apps/internal/quota": {"feature/apps/host", "feature/apps/hostapi", "feature/apps/internal/state", "httpapi",
			"httpapi/wire"},
		"feature/apps/internal/certs": {"feature", "feature/apps/domain", "feature/apps/hostapi", "feature/apps/internal/apitypes",
			"feature/apps/internal/live", "feature/apps/internal/state", "fsm", "internal/loop"},
		"feature/apps/internal/metering": {"feature", "feature/apps/hostapi", "feature/apps/internal/apitypes",
			"feature/apps/internal/live", "feature/apps/internal/state", "fsm", "httpapi", "internal/loop"},
		"feature/apps/internal/vmlink": {"enforce/table", "feature", "feature/apps/hostapi", "feature/apps/internal/assign",
			"feature/apps/internal/state", "feature/apps/internal/vmport", "feature/apps/tunnel", "fsm", "httpapi", "internal/loop",
			"internal/restrict"},
		"feature/apps/internal/placement": {"feature", "feature/apps/hostapi", "feature/apps/internal/live",
			"feature/apps/internal/state", "feature/internal/customers", "fsm", "internal/text"},

		"feature/apps/internal/vmport": {"fsm", "internal/loop", "internal/packetsock"},
		"feature/apps/container":       {"feature/apps/hostapi"},
		"feature/apps/domain":          {"internal/dnsupdate", "internal/loop"},
		"feature/apps/front":           {"feature/apps/hostapi", "internal/routes"},
		"feature/apps/host": {"feature", "feature/apps/container", "feature/apps/front", "feature/apps/hostapi",
			"feature/apps/image", "feature/apps/internal/tarball", "feature/apps/place", "feature/apps/tunnel", "feature/apps/internal/execstream",
			"internal/files", "internal/loop", "internal/memory", "internal/text"},
		"feature/apps/internal/execstream": {},
		"feature/apps/internal/tarball":    {},
		"feature/apps/hostapi":             {"httpapi/wire", "internal/loop", "internal/text"},
		"feature/apps/hostapi/hostapitest": {"feature/apps/hostapi", "httpapi/wire", "pki"},
		"feature/apps/image":               {"feature/apps/hostapi"},
		"feature/apps/place": {"feature/apps/container", "feature/apps/front", "feature/apps/hostapi", "feature/apps/image",
			"feature/apps/internal/tarball", "feature/apps/tunnel", "enforce/page", "internal/files", "internal/loop"},
		"internal/dnsupdate":  {"internal/text"},
		"feature/apps/tunnel": {"feature/apps/hostapi", "internal/netdump", "internal/namespace"},

		"internal/vmdevice":         {"fsm"},
		"agent/internal/lifecycle":  {"fsm", "feature", "internal/text"},
		"agent/internal/passive":    {"fsm", "feature", "enforce/nft", "internal/loop", "internal/text"},
		"feature/watch":             {"fsm", "feature", "httpapi", "internal/loop", "internal/text"},
		"agent/internal/standin":    {"fsm", "feature", "internal/loop", "internal/netdump", "internal/packetsock"},
		"agent/internal/statecheck": {"fsm", "internal/loop"},

		"agent/internal/configwatch":         {"fsm", "feature"},
		"internal/sharedconfig":              {"fsm", "internal/text"},
		"internal/cloudkernel":               {},
		"feature/apps/domain/domaintest":     {"feature/apps/domain", "internal/testutil/testenv", "internal/testutil/wait"},
		"feature/notify/gateway/postfixtest": {"internal/testutil/nstest", "internal/testutil/testenv"},
		"feature/upstream/routertest":        {"internal/testutil/testenv", "internal/testutil/testnet", "internal/testutil/wait"},
	}
}

// adapts returns for each third-party package which of our packages may import it. Its types must not appear anywhere else.
func adapts() map[string][]string {
	return map[string][]string{
		"github.com/hashicorp/raft":          {"cluster", "internal/hclogslog", "test/bench"},
		"github.com/hashicorp/memberlist":    {"cluster", "test/bench"},
		"github.com/google/nftables":         {"enforce/nft", "test/bench", "test/rig", "cmd/palisade/internal/uninstall"},
		"github.com/digitalocean/go-libvirt": {"inventory/libvirt"},
		"libvirt.org/go/libvirtxml":          {"inventory/libvirt"},
		"github.com/danielgtaylor/huma":      {"httpapi"},
		"github.com/coder/websocket":         {"inventory/incus"},
		"github.com/go-chi/chi":              {"httpapi"},
		"github.com/coreos/go-oidc":          {"httpapi/login"},
		"golang.org/x/oauth2":                {"httpapi/login", "feature/notify/internal/oauth"},
		"github.com/alecthomas/kong":         {"cmd/palisade"},
		"github.com/coreos/go-systemd":       {"agent", "feature/health"},
		"github.com/vishvananda/netlink": {"agent", "deploy/fleet", "enforce/canary", "enforce/nft", "feature/apps/tunnel", "feature/move",
			"feature/sense", "feature/quota", "internal/netdump", "feature/networks", "enforce/page", "cmd/palisade/internal/uninstall",
			"feature/antispoof"},
		"google.golang.org/protobuf":     {"fsm", "cluster"},
		"github.com/gopacket/gopacket":   {"feature/sense/capture", "internal/testutil/replay"},
		"filippo.io/age":                 {"backup"},
		"github.com/go-sql-driver/mysql": {"feature/record"},
		"github.com/wneessen/go-mail":    {"feature/notify/gateway/email"},
		"github.com/linxGnu/gosmpp":      {"feature/notify/gateway/sms", "feature/notify/gateway/smsctest"},
		"github.com/osrg/gobgp":          {"feature/upstream/speaker"},

		"github.com/google/go-containerregistry": {"feature/apps/image", "feature/apps/internal/registry"},
		"github.com/miekg/dns":                   {"feature/apps/domain", "feature/move", "internal/dnsupdate"},
		"golang.org/x/crypto/acme":               {"feature/apps/domain"},
		"github.com/moby/profiles":               {"feature/apps/container"},
		"github.com/opencontainers":              {"feature/apps/container"},
		"golang.zx2c4.com/wireguard":             {"feature/apps/tunnel"},
	}
}

type goPackage struct {
	ImportPath                         string
	Imports, TestImports, XTestImports []string
}

func listPackages(t *testing.T) []goPackage {
	t.Helper()
	argv := testenv.Online("go", "list", "-json=ImportPath,Imports,TestImports,XTestImports", module+"...")
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var pkgs []goPackage
	dec := json.NewDecoder(strings.NewReader(string(out)))
	for {
		var p goPackage
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return pkgs
		} else if err != nil {
			t.Fatal(err)
		}
		pkgs = append(pkgs, p)
	}
}

// room returns the longest entry of the table that contains the package.
func room(pkg string, table map[string][]string) (string, bool) {
	for p := pkg; p != "."; p = path.Dir(p) {
		if _, ok := table[p]; ok {
			return p, true
		}
	}
	return "", false
}

func TestRoomsImportOnlyWhatTheyMay(t *testing.T) {
	table := mayImport()
	for _, p := range listPackages(t) {
		name := strings.TrimPrefix(p.ImportPath, module)
		r, ok := room(name, table)
		if !ok {
			t.Errorf("%s is in no room of the table: decide where it belongs", name)
			continue
		}
		for _, imp := range p.Imports {
			dep, ours := strings.CutPrefix(imp, module)
			if !ours {
				continue
			}
			to, _ := room(dep, table)
			allowed := table[r]
			if to == "internal/objects" || to == "internal/sealed" || to == "internal/follow" { // ways to read what is in fsm
				to = "fsm"
			}
			if to == "internal/language" { // the texts for customers are part of the state
				to = "fsm"
			}
			if to == "internal/dependency" { // any part that reads the state may name its servers
				to = "fsm"
			}
			if to == "internal/sharedconfig" { // any package may declare or compare config keys
				continue
			}
			if to == "internal/manual" { // any package may give advice
				continue
			}
			if to == "internal/wan" { // any package may have to wait for another node
				continue
			}
			if to == "internal/supervise" { // any package may start a goroutine for a feature
				continue
			}
			if to == "internal/reconcile" || to == "internal/edit" { // these run what package feature declares
				to = "feature"
			}
			if to != r && !slices.Contains(allowed, to) && !slices.Contains(allowed, "*") {
				t.Errorf("%s imports %s; %s may import only %v", name, dep, r, allowed)
			}
		}
	}
}

func TestThirdPartyTypesStayWithTheirAdapter(t *testing.T) {
	for _, p := range listPackages(t) {
		name := strings.TrimPrefix(p.ImportPath, module)
		for _, imp := range p.Imports {
			for lib, rooms := range adapts() {
				if imp != lib && !strings.HasPrefix(imp, lib+"/") {
					continue
				}
				if !slices.ContainsFunc(rooms, func(r string) bool { return name == r || strings.HasPrefix(name, r+"/") }) {
					t.Errorf("%s imports %s; only %v may import it", name, imp, rooms)
				}
			}
		}
	}
}
