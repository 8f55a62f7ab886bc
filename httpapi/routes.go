package httpapi

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/go-chi/chi/v5"
	"github.com/klauspost/compress/gzhttp"

	"github.com/palisade/palisade/httpapi/wire"
)

// route is one row of the table of routes.
type route struct {
	op    huma.Operation
	scope Scope
	// keyed is set if only a feature's own callers may use the route, see Callers. Then scope is empty.
	keyed *keyed
	// billing marks routes that callers with the scope billing may use, too. The functions permit and billed decide what they may
	// do there.
	billing bool
	// billed marks routes of which callers with the scope billing may read the whole answer.
	billed bool
	// setup marks routes that users may call even if they must first choose a password or set up one-time codes, see setupOf.
	setup bool
	// secret marks routes whose requests have secrets. Problems must not repeat their values.
	secret bool
	// settingKind is the kind of the objects that a route of Put stores.
	settingKind string
	// codes are the problems that are specific to the route, for the OpenAPI document. describe adds the problems that all such routes have.
	codes []wire.Code
	// stream marks routes whose answers can be long or take long, such as events and exports. They are not compressed, and their duration is
	// not measured.
	stream bool
	// mayLack marks routes whose parameters are not filters. For these, an empty parameter is the same as none.
	mayLack bool
	add     func(s *Server, api huma.API, op huma.Operation)
}

// do makes the add function of a route from a handler method.
func do[I, O any](h func(*Server, context.Context, *I) (*O, error)) func(*Server, huma.API, huma.Operation) {
	return func(s *Server, api huma.API, op huma.Operation) {
		huma.Register(api, op, func(ctx context.Context, in *I) (*O, error) { return h(s, ctx, in) })
	}
}

func operation(method, path, id, summary string, status int) huma.Operation {
	return huma.Operation{Method: method, Path: path, OperationID: id, Summary: summary, DefaultStatus: status}
}

// routes returns all routes of the API, with the scope that each needs.
func routes() []route {
	op := operation
	ok := func(method string) func(path, id, summary string) huma.Operation {
		return func(path, id, summary string) huma.Operation { return op(method, path, id, summary, http.StatusOK) }
	}
	get, post, put := ok(http.MethodGet), ok(http.MethodPost), ok(http.MethodPut)
	notFound := []wire.Code{wire.CodeNotFound}
	named := []wire.Code{wire.CodeNotFound, wire.CodeAmbiguous}
	conflict := []wire.Code{wire.CodeConflict}
	leaving := []wire.Code{wire.CodeNotFound, wire.CodeConflict}
	provider := []wire.Code{wire.CodeNotFound, wire.CodeTooManyLogins, wire.CodeProvider}
	adding := []wire.Code{wire.CodeNotFound, wire.CodeVMNotFound, wire.CodeAmbiguous, wire.CodeGuardConflict, wire.CodeTooWide,
		wire.CodeTooMany, wire.CodeDoNotBlock}
	changing := []wire.Code{wire.CodeNotFound, wire.CodeConflict, wire.CodeRevision}
	return []route{
		{op: get("/v1/blocks", "list-blocks", "List blocks"), scope: ScopeViewer, billing: true, codes: named, add: do((*Server).listBlocks)},
		{op: op(http.MethodPost, "/v1/blocks", "add-block", "Block a VM, a prefix, an account or a list, now or later", http.StatusCreated),
			scope: ScopeOperator, billing: true,
			codes: adding, add: do((*Server).addBlock)},
		{op: op(http.MethodDelete, "/v1/blocks", "lift-reason", "Lift the blocks on one target for one reason", http.StatusOK),
			scope: ScopeOperator, billing: true,
			codes: named, add: do((*Server).liftReason)},
		{op: post("/v1/blocks/bulk", "bulk-blocks", "Add, lift and change thousands of blocks"), scope: ScopeOperator, billing: true,
			codes: []wire.Code{wire.CodeAborted}, add: (*Server).addBulk},
		{op: get("/v1/blocks/{id}", "get-block", "Show a block, where it is in force and what it dropped"), scope: ScopeViewer, billing: true,
			codes: notFound, add: do((*Server).getBlock)},
		{op: op(http.MethodPatch, "/v1/blocks/{id}", "patch-block", "Change the times or the note of a block, or confirm it (JSON merge patch)",
			http.StatusOK), scope: ScopeOperator, billing: true,
			codes: append(changing, wire.CodePrecondition, wire.CodeDoNotBlock), add: do((*Server).patchBlock)},
		{op: post("/v1/blocks/{id}/confirm", "confirm-block", "Confirm a block, so that it stays"), scope: ScopeOperator, billing: true,
			codes: changing, add: do((*Server).confirmBlock)},
		{op: op(http.MethodDelete, "/v1/blocks/{id}", "lift-block", "Lift a block, or cancel one that is pending", http.StatusOK),
			scope: ScopeOperator, billing: true,
			codes: changing, add: do((*Server).liftBlock)},
		{op: get("/v1/blocks/{id}/receipts", "block-receipts", "Show where a block is in force, and wait for it"),
			scope: ScopeViewer, billing: true,
			codes: notFound, add: do((*Server).blockReceipts)},
		{op: put("/v1/sync/{reason}", "sync-blocks", "Block exactly what a list names, for one reason"), scope: ScopeOperator, billing: true,
			codes: []wire.Code{wire.CodeTooMany}, add: (*Server).addSync},
		{op: get("/v1/schedule", "schedule", "List the blocks that will start or end by themselves, soonest first"), scope: ScopeViewer,
			add: do((*Server).schedule)},

		{op: get("/v1/search", "search", "Find VMs, addresses, nodes, lists, accounts and blocks by any part of their names"), scope: ScopeViewer,
			billing: true, add: do((*Server).search)},
		{op: post("/v1/search", "search-text", "Find the VMs, accounts and addresses that a text names: a mail, a log, a column"),
			scope: ScopeViewer, billing: true, add: do((*Server).searchText)},
		{op: get("/v1/overview", "overview", "Count the VMs of each node"), scope: ScopeViewer, add: do((*Server).overview)},
		{op: get("/v1/vms", "list-vms", "List VMs"), scope: ScopeViewer, billing: true, add: do((*Server).listVMs)},
		{op: get("/v1/vms/{id}", "get-vm", "Show a VM, by id or by a name that only one has"), scope: ScopeViewer, billing: true, codes: named,
			add: do((*Server).getVM)},
		{op: put("/v1/vms/{id}", "put-vm", "Declare a VM's name, owner and addresses"), scope: ScopeOperator, billing: true,
			codes: []wire.Code{wire.CodeRevision, wire.CodeTooWide, wire.CodeGuardConflict, wire.CodeTooMany}, add: do((*Server).putVM)},
		{op: op(http.MethodDelete, "/v1/vms/{id}", "forget-vm", "Remove a VM that does not run from the registry; blocks on it stay",
			http.StatusNoContent), scope: ScopeOperator,
			codes: append([]wire.Code{wire.CodeRevision, wire.CodeGuardConflict, wire.CodeUpgrade}, named...), add: do((*Server).forgetVM)},

		{op: get("/v1/accounts", "list-accounts", "List the accounts for which something is set"), scope: ScopeViewer, billing: true,
			add: do((*Server).listAccounts)},
		{op: get("/v1/accounts/{id}", "get-account", "Show an account"), scope: ScopeViewer, billing: true, codes: notFound,
			add: do((*Server).getAccount)},
		{op: put("/v1/accounts/{id}", "put-account", "Set the note of an account, and the time before which it is not blocked for unpaid"),
			scope: ScopeOperator, billing: true,
			codes: []wire.Code{wire.CodeRevision}, add: do((*Server).putAccount)},

		{op: get("/v1/nodes", "list-nodes", "List nodes"), scope: ScopeViewer, add: do((*Server).listNodes)},
		{op: get("/v1/nodes/{id}", "get-node", "Show a node"), scope: ScopeViewer, codes: notFound, add: do((*Server).getNode)},

		{op: get("/v1/guards", "list-guards", "List protected prefixes and VMs, which can never be blocked"), scope: ScopeViewer, add: do((*Server).listGuards)},
		{op: op(http.MethodPost, "/v1/guards", "add-guard", "Protect a prefix or a VM against blocks", http.StatusCreated), scope: ScopeAdmin,
			codes: []wire.Code{wire.CodeConflict, wire.CodeVMNotFound, wire.CodeAmbiguous}, add: do((*Server).addGuard)},
		{op: op(http.MethodDelete, "/v1/guards/vm/{vm}", "remove-vm-guard", "End the protection of a VM", http.StatusNoContent),
			scope: ScopeAdmin, codes: append(slices.Clone(named), wire.CodeTooMany), add: do((*Server).removeVMGuard)},
		{op: op(http.MethodDelete, "/v1/guards/{prefix}", "remove-guard",
			"End the protection of a prefix; the path has the prefix with its slash", http.StatusNoContent), scope: ScopeAdmin,
			codes: []wire.Code{wire.CodeNotFound, wire.CodeTooMany}, add: do((*Server).removeGuard)},

		{op: get("/v1/settings", "get-settings", "Show the fleet's settings"), scope: ScopeViewer, add: do((*Server).getSettings)},
		{op: put("/v1/settings", "put-settings", "Replace the fleet's settings"), scope: ScopeAdmin, codes: []wire.Code{wire.CodeRevision},
			add: do((*Server).putSettings)},

		{op: get("/v1/restriction", "get-restriction", "Say whether a VM, an account or an address is cut off, and by which blocks"),
			scope: ScopeViewer, billing: true, codes: named, add: do((*Server).getRestriction)},
		{op: get("/v1/explain", "explain", "Say what each node does with a packet and why, or which blocks apply to a VM"), scope: ScopeViewer,
			codes: named, add: do((*Server).explain)},

		{op: get("/v1/audit", "list-audit", "List the records of the audit"), scope: ScopeAuditor, add: do((*Server).listAudit)},
		{op: get("/v1/audit/export", "export-audit", "Export the audit as JSON lines"), scope: ScopeAuditor, stream: true,
			add: (*Server).addExportAudit},
		{op: get("/v1/audit/verify", "verify-audit", "Check this node's copy of the audit"), scope: ScopeAuditor, stream: true,
			add: (*Server).addVerifyAudit},

		{op: get("/v1/events", "events", "Follow all changes (server-sent events)"), scope: ScopeViewer, billing: true, stream: true,
			codes: []wire.Code{wire.CodeTooManyStreams}, add: (*Server).addEvents},
		{op: get("/v1/status", "status", "Show the status of this node, and of the fleet as it sees it"), scope: ScopeViewer, billing: true,
			add: do((*Server).status)},

		{op: get("/openapi.json", "openapi", "This document"), scope: scopeOpen, add: (*Server).addOpenAPI},
		{op: get("/healthz", "healthz", "Says that the process is alive"), scope: scopeOpen, add: do((*Server).healthz)},
		{op: get("/readyz", "readyz", "Says that this node has contact with a quorum, has the current state and enforces it"), scope: scopeOpen,
			codes: []wire.Code{wire.CodeNotReady}, add: do((*Server).readyz)},
		{op: get("/v1/debug/bundle", "debug-bundle", "Make a bundle with data for troubleshooting"), scope: ScopeAdmin, stream: true,
			add: (*Server).addDebugBundle},
		{op: get("/metrics", "metrics", "Prometheus metrics"), scope: ScopeMetrics, add: (*Server).addMetrics},

		{op: get("/v1/tokens", "list-tokens", "List the API tokens"), scope: ScopeAuditor, add: do((*Server).listTokens)},
		{op: op(http.MethodPost, "/v1/tokens", "create-token", "Create an API token; its secret is shown once", http.StatusCreated),
			scope: ScopeAdmin,
			codes: conflict, add: do((*Server).createToken)},
		{op: op(http.MethodDelete, "/v1/tokens/{name}", "delete-token", "Delete an API token, on every node at once", http.StatusNoContent),
			scope: ScopeAdmin,
			codes: []wire.Code{wire.CodeNotFound, wire.CodeRevision}, add: do((*Server).deleteToken)},
		{op: get("/v1/users", "list-users", "List the users that log in with a password"), scope: ScopeAuditor, add: do((*Server).listUsers)},
		{op: get("/v1/users/{name}", "get-user", "Show a user"), scope: ScopeAuditor, codes: notFound, add: do((*Server).getUser)},
		{op: put("/v1/users/{name}", "put-user", "Create a user, or change the scope or the password, which ends all sessions of the user"),
			scope: ScopeAdmin, secret: true,
			codes: []wire.Code{wire.CodeRevision, wire.CodeConflict}, add: do((*Server).putUser)},
		{op: op(http.MethodDelete, "/v1/users/{name}", "delete-user", "Delete a user, and end all sessions of the name", http.StatusNoContent),
			scope: ScopeAdmin,
			codes: []wire.Code{wire.CodeNotFound, wire.CodeRevision}, add: do((*Server).deleteUser)},
		{op: post("/v1/codes", "new-codes", "Make a secret for one-time codes of the caller; PUT puts it into effect"),
			scope: scopeAny, setup: true,
			codes: conflict, add: do((*Server).newCodes)},
		{op: put("/v1/codes", "put-codes", "Require one-time codes (TOTP) at the caller's logins from now on"), scope: scopeAny,
			setup: true, secret: true,
			codes: []wire.Code{wire.CodeLoginRefused, wire.CodeTooManyLogins, wire.CodeConflict, wire.CodeUpgrade, wire.CodeRevision},
			add:   do((*Server).putCodes)},
		{op: op(http.MethodDelete, "/v1/users/{name}/codes", "reset-codes",
			"Remove the one-time codes of a user who has lost them, and end all sessions of the user", http.StatusNoContent), scope: ScopeAdmin,
			codes: []wire.Code{wire.CodeNotFound, wire.CodeRevision, wire.CodeUpgrade}, add: do((*Server).resetCodes)},
		{op: get("/v1/login", "login-methods", "List the ways to log in"), scope: scopeOpen, add: do((*Server).loginMethods)},
		{op: post("/v1/login", "login", "Log in with a password; the session is in a cookie"), scope: scopeOpen, secret: true,
			codes: []wire.Code{wire.CodeLoginRefused, wire.CodeCodeRequired, wire.CodeTooManyLogins, wire.CodeCrossOrigin},
			add:   do((*Server).login)},
		{op: op(http.MethodPost, "/v1/password", "change-password", "Change the caller's own password, which ends all sessions of the user",
			http.StatusNoContent), scope: scopeAny, setup: true, secret: true,
			codes: []wire.Code{wire.CodeLoginRefused, wire.CodeTooManyLogins, wire.CodeConflict}, add: do((*Server).changePassword)},
		{op: get("/v1/whoami", "whoami", "Show the name and the scope of the caller"), scope: scopeAny, setup: true, add: do((*Server).whoami)},
		{op: op(http.MethodPost, "/v1/logout", "logout", "End the caller's session, or all of its user", http.StatusNoContent),
			scope: scopeAny, setup: true,
			codes: conflict, add: do((*Server).logout)},
		{op: get("/v1/sessions", "list-sessions", "List sessions: all of them for admins, otherwise the caller's own"), scope: scopeAny,
			add: do((*Server).listSessions)},
		{op: op(http.MethodDelete, "/v1/sessions/{id}", "end-session", "End a session: any for admins, otherwise one of the caller's own", http.StatusNoContent),
			scope: scopeAny,
			codes: notFound, add: do((*Server).endSession)},
		{op: op(http.MethodGet, "/v1/login/oidc", "login-oidc", "Log in by the identity provider: sends the browser there", http.StatusSeeOther),
			scope: scopeOpen, secret: true,
			codes: provider, add: do((*Server).beginOIDC)},
		{op: op(http.MethodGet, "/v1/login/oidc/callback", "login-oidc-callback", "End a login by the identity provider, which sends the browser here",
			http.StatusSeeOther), scope: scopeOpen, secret: true,
			codes: append(provider, wire.CodeLoginRefused), add: (*Server).addFinishOIDC},

		{op: get("/v1/join-tokens", "list-join-tokens", "List the join tokens"), scope: ScopeAuditor, add: do((*Server).listJoinTokens)},
		{op: op(http.MethodPost, "/v1/join-tokens", "create-join-token", "Create a join token; its text is shown once", http.StatusCreated),
			scope: ScopeAdmin,
			codes: []wire.Code{wire.CodeConflict, wire.CodeTooMany}, add: do((*Server).createJoinToken)},
		{op: op(http.MethodDelete, "/v1/join-tokens/{id}", "delete-join-token", "Delete a join token", http.StatusNoContent), scope: ScopeAdmin,
			codes: notFound, add: do((*Server).deleteJoinToken)},
		{op: get("/v1/ca", "get-ca", "Show the fleet's certificate authorities and gossip keys, and the progress of a rotation"), scope: ScopeAuditor,
			codes: notFound, add: do((*Server).getFleet)},
		{op: post("/v1/ca/rotate", "rotate-ca", "Begin the rotation of the fleet's certificate authority"), scope: ScopeAdmin, codes: conflict,
			add: do(rotate(Rotations.RotateCA))},
		{op: post("/v1/gossip-key/rotate", "rotate-gossip-key", "Begin the rotation of the gossip key"), scope: ScopeAdmin, codes: conflict,
			add: do(rotate(Rotations.RotateGossipKey))},
		{op: post("/v1/nodes/{id}/drain", "drain-node", "Take a node out of the voters; its VMs stay"), scope: ScopeAdmin,
			codes: leaving, add: do((*Server).drainNode)},
		{op: post("/v1/nodes/{id}/undrain", "undrain-node", "Let a node be a voter again"), scope: ScopeAdmin, codes: leaving,
			add: do((*Server).undrainNode)},
		{op: post("/v1/nodes/{id}/retire", "retire-node", "Remove a node from the fleet for ever; VMs that are still there are marked as lost"), scope: ScopeAdmin,
			codes: leaving, add: do((*Server).retireNode)},
		{op: post("/v1/fleet/settle", "settle-epoch", "After a recovery: allow nodes to remove blocks that only their kernels still have"), scope: ScopeAdmin,
			codes: leaving, add: do((*Server).settleEpoch)},

		{op: get("/v1/drops", "drops", "Show how much the nodes have dropped lately, by reason"), scope: ScopeViewer, codes: notFound,
			add: do((*Server).drops)},
		{op: get("/v1/blocks/{id}/drops", "block-drops", "Show how much the nodes have dropped lately for a block"), scope: ScopeViewer, billing: true,
			codes: notFound, add: do((*Server).blockDrops)},
		{op: get("/v1/vms/{id}/drops", "vm-drops", "Show how much the nodes have dropped lately for the blocks that apply to a VM"), scope: ScopeViewer,
			billing: true, codes: named, add: do((*Server).vmDrops)},
		{op: get("/v1/backup", "backup", "Make a backup of the state, encrypted with age"), scope: ScopeAdmin, stream: true, codes: conflict,
			add: (*Server).addBackup},
		{op: post("/v1/local/libvirt", "libvirt-hook",
			"Ask whether a VM may migrate to this node; only on the Unix socket, for libvirt's hook"),
			scope: scopeLocal, add: do((*Server).libvirtHook)},
	}
}

const routeKey = "route" // in huma.Operation.Metadata

func (rt route) register(s *Server, api huma.API) {
	op := rt.op
	op.Metadata = map[string]any{routeKey: rt}
	op.MaxBodyBytes = maxBodyBytes + 1 // huma refuses a body of exactly the limit
	op.BodyReadTimeout = s.opts.ReadTimeout
	rt.describe(&op, api.OpenAPI().Components.Schemas)
	rt.add(s, api, op)
}

type callerKey struct{}

// callerOf returns the caller of the request that a handler's context belongs to.
func callerOf(ctx context.Context) *caller { return ctx.Value(callerKey{}).(*caller) }

// newCompression returns a wrapper of handlers that compresses large JSON answers if the caller accepts it. The first page of 2,900 VMs has
// 630 KB, compressed 40 KB. It is only for reads, whose answers have no secrets. Nevertheless it randomizes their length, against the
// BREACH attack.
func newCompression() (func(http.Handler) http.HandlerFunc, error) {
	return gzhttp.NewWrapper(gzhttp.MinSize(4<<10), gzhttp.CompressionLevel(gzip.BestSpeed),
		gzhttp.ContentTypes([]string{"application/json"}), gzhttp.RandomJitter(32, 0, false))
}

// humaConfig disables everything that huma serves by itself, so that only our table adds routes.
func (s *Server) humaConfig() huma.Config {
	cfg := huma.DefaultConfig("Palisade", "v1")
	cfg.OpenAPIPath, cfg.DocsPath, cfg.SchemasPath = "", "", ""
	cfg.CreateHooks = nil
	cfg.RejectUnknownQueryParameters = true
	cfg.Transformers = []huma.Transformer{s.rewriteErrors, s.hideFields}
	cfg.Formats = map[string]huma.Format{
		"application/json":         {Marshal: s.marshal, Unmarshal: unmarshalJSON},
		"json":                     {Unmarshal: unmarshalJSON}, // of application/merge-patch+json
		"application/problem+json": {Marshal: marshalJSON},
	}
	return cfg
}

// marshal writes one document with nine decimals in its times.
func (s *Server) marshal(w io.Writer, v any) error {
	var b bytes.Buffer
	if err := marshalJSON(&b, v); err != nil {
		return err
	}
	_, err := w.Write(s.times.fill(b.Bytes()))
	return err
}

// marshalJSON writes one document and a newline.
func marshalJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// adapter adds huma's operations to the router, with authorization.
type adapter struct {
	s        *Server
	compress func(http.Handler) http.HandlerFunc
}

// Handle implements huma.Adapter.
func (a *adapter) Handle(op *huma.Operation, h func(huma.Context)) {
	rt := op.Metadata[routeKey].(route)
	path := op.Path
	tail := strings.HasSuffix(path, "/{prefix}") // a prefix has a slash in it
	if tail {
		path = strings.TrimSuffix(path, "{prefix}") + "*"
	}
	rm := a.s.metrics.route(op.Path, op.Method, rt.stream)
	next := func(w http.ResponseWriter, r *http.Request) {
		if limit := op.MaxBodyBytes - 1; r.ContentLength > limit { // before any of the body is read
			writeProblem(w, Refuse(wire.CodeTooLarge, "the body has %d bytes, more than the %d bytes allowed; nothing was changed",
				r.ContentLength, limit))
			return
		}
		if tail {
			r.SetPathValue("prefix", chi.URLParam(r, "*"))
		}
		h(newContext(op, w, r))
	}
	if op.Method == http.MethodGet && !rt.stream {
		next = a.compress(http.HandlerFunc(next))
	}
	handler := a.s.guarded(&rt, rm, next)
	a.s.mux.MethodFunc(op.Method, path, handler)
	if rt.keyed != nil {
		rt.keyed.mux.MethodFunc(op.Method, path, handler)
	}
}

// ServeHTTP implements huma.Adapter.
func (a *adapter) ServeHTTP(w http.ResponseWriter, r *http.Request) { a.s.mux.ServeHTTP(w, r) }
