package client

import (
	"context"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
)

// This file has the types and methods that existing programs use, so none of them may be removed. A new route needs no method here: Get,
// Put, Send and Download reach every route, and package wire has the documents.

//nolint:revive // wire documents each of them
type (
	Block             = wire.Block
	BlockRequest      = wire.BlockRequest
	BlockPatch        = wire.BlockPatch
	Target            = wire.Target
	Rate              = wire.Rate
	Port              = wire.Port
	Receipts          = wire.Receipts
	Due               = wire.Due
	Preview           = wire.Preview
	Impact            = wire.Impact
	BulkResult        = wire.BulkResult
	SyncResult        = wire.SyncResult
	VM                = wire.VM
	Migration         = wire.Migration
	VMRequest         = wire.VMRequest
	SourceGuard       = wire.SourceGuard
	SynProxy          = wire.SynProxy
	Restriction       = wire.Restriction
	NotCutOff         = wire.NotCutOff
	StillBlocked      = wire.StillBlocked
	Account           = wire.Account
	AccountRequest    = wire.AccountRequest
	Settings          = wire.Settings
	SettingsRequest   = wire.SettingsRequest
	RedirectPage      = wire.RedirectPage
	Node              = wire.Node
	Guard             = wire.Guard
	GuardRequest      = wire.GuardRequest
	Status            = wire.Status
	NodeProblem       = wire.NodeProblem
	Incident          = wire.Incident
	Event             = wire.Event
	Token             = wire.Token
	NewToken          = wire.NewToken
	TokenRequest      = wire.TokenRequest
	TokenRotation     = wire.TokenRotation
	User              = wire.User
	UserRequest       = wire.UserRequest
	Session           = wire.Session
	List              = wire.List
	ListResult        = wire.ListResult
	ListPatchRequest  = wire.ListPatchRequest
	ListSourceRequest = wire.ListSourceRequest
	JoinToken         = wire.JoinToken
	NewJoinToken      = wire.NewJoinToken
	JoinTokenRequest  = wire.JoinTokenRequest
	NodePatch         = wire.NodePatch
	Fleet             = wire.Fleet
	AuditRecord       = wire.AuditRecord
	AuditCheck        = wire.AuditCheck
	Explanation       = wire.Explanation
	ExplainedHold     = wire.ExplainedHold
	// Problem is the error of every answer that is not a success.
	Problem = wire.Problem //nolint:errname // RFC 9457 calls it a problem
)

// Blocks.

// AddBlock blocks a VM, a prefix, an account or a list.
func (c *Client) AddBlock(ctx context.Context, b BlockRequest, w Write) (Written, error) {
	return c.writeBlock(ctx, w, http.MethodPost, "/v1/blocks", b)
}

// PatchBlock changes a block that is not over. Write.IfMatch is needed.
func (c *Client) PatchBlock(ctx context.Context, id string, p BlockPatch, w Write) (Written, error) {
	return c.writeBlock(ctx, w, http.MethodPatch, path("blocks", id), p)
}

// ConfirmBlock confirms a block that would otherwise end after its ConfirmWithin.
func (c *Client) ConfirmBlock(ctx context.Context, id string, w Write) (Written, error) {
	return c.writeBlock(ctx, w, http.MethodPost, path("blocks", id, "confirm"), nil)
}

// LiftBlock ends a block, or cancels a pending one.
func (c *Client) LiftBlock(ctx context.Context, id string, w Write) (Written, error) {
	return c.writeBlock(ctx, w, http.MethodDelete, path("blocks", id), nil)
}

// LiftReason is LiftMatching for the blocks of every actor.
func (c *Client) LiftReason(ctx context.Context, t Target, reason string, w Write) (blocks []Block, confirmed bool, err error) {
	return c.LiftMatching(ctx, Lift{Target: t, Reason: reason}, w)
}

// Block returns a block with its receipts and counters.
func (c *Client) Block(ctx context.Context, id string) (Block, error) {
	return get[Block](ctx, c, path("blocks", id), nil)
}

// Schedule iterates over the blocks that will start or end by themselves, soonest first.
func (c *Client) Schedule(ctx context.Context) iter.Seq2[Due, error] {
	return c.FilteredSchedule(ctx, ScheduleFilter{})
}

// ScheduleFilter selects entries of the schedule. Its fields are those of BlockFilter.
type ScheduleFilter struct{ Ban, Reason, Search string }

// FilteredSchedule is like Schedule, for the blocks that the filter selects.
func (c *Client) FilteredSchedule(ctx context.Context, f ScheduleFilter) iter.Seq2[Due, error] {
	q := url.Values{}
	set(q, "ban", f.Ban)
	set(q, "reason", f.Reason)
	set(q, "search", f.Search)
	return all[Due](ctx, c, "/v1/schedule", q)
}

// VMs and accounts.

// VM returns a VM by id or unique name.
func (c *Client) VM(ctx context.Context, ref string) (VM, error) {
	return get[VM](ctx, c, path("vms", ref), nil)
}

// PutVM declares a VM.
func (c *Client) PutVM(ctx context.Context, id string, vm VMRequest, w Write) (VM, error) {
	return result[VM](ctx, c, w.call(http.MethodPut, path("vms", id), vm, nil))
}

// ForgetVM removes a VM, which must not be running, from the fleet's state. Blocks on it stay.
func (c *Client) ForgetVM(ctx context.Context, id string, w Write) error {
	return c.run(ctx, w.call(http.MethodDelete, path("vms", id), nil, nil))
}

// ExplainVM lists the blocks that apply to a VM, given by id or unique name.
func (c *Client) ExplainVM(ctx context.Context, vm string) (Explanation, error) {
	return get[Explanation](ctx, c, "/v1/explain", url.Values{"vm": {vm}})
}

// Restriction says whether a VM, an account or a single address is cut off, and by which blocks.
func (c *Client) Restriction(ctx context.Context, t Target) (Restriction, error) {
	q := url.Values{}
	set(q, "vm", t.VM)
	set(q, "address", t.Prefix)
	set(q, "account", t.Account)
	return get[Restriction](ctx, c, "/v1/restriction", q)
}

// Accounts iterates over the accounts for which something is set, by id.
func (c *Client) Accounts(ctx context.Context) iter.Seq2[Account, error] {
	return all[Account](ctx, c, "/v1/accounts", url.Values{})
}

// AllAccounts is like Accounts, but includes those that only own VMs or services.
func (c *Client) AllAccounts(ctx context.Context) iter.Seq2[Account, error] {
	return all[Account](ctx, c, "/v1/accounts", url.Values{"all": {"true"}})
}

// SearchAccounts is AllAccounts for those with a text in their id, name or label.
func (c *Client) SearchAccounts(ctx context.Context, text string) iter.Seq2[Account, error] {
	return all[Account](ctx, c, "/v1/accounts", url.Values{"all": {"true"}, "search": {text}})
}

// Account returns an account that owns a VM, is blocked, or has something set.
func (c *Client) Account(ctx context.Context, id string) (Account, error) {
	return get[Account](ctx, c, path("accounts", id), nil)
}

// PutAccount replaces what is set for an account.
func (c *Client) PutAccount(ctx context.Context, id string, a AccountRequest, w Write) (Account, error) {
	return result[Account](ctx, c, w.call(http.MethodPut, path("accounts", id), a, nil))
}

// Protected prefixes and VMs.

// Guards iterates over the prefixes and VMs that operators have protected against blocks, or over everything that can't be blocked.
func (c *Client) Guards(ctx context.Context, everything bool) iter.Seq2[Guard, error] {
	q := url.Values{}
	setFlags(q, map[string]bool{"all": everything})
	return all[Guard](ctx, c, "/v1/guards", q)
}

// AddGuard protects a prefix or a VM against blocks.
func (c *Client) AddGuard(ctx context.Context, g GuardRequest, w Write) (Guard, error) {
	return result[Guard](ctx, c, w.call(http.MethodPost, "/v1/guards", g, nil))
}

// RemoveGuard ends the protection of a prefix that an operator has protected.
func (c *Client) RemoveGuard(ctx context.Context, prefix string, w Write) error {
	return c.run(ctx, w.call(http.MethodDelete, path("guards", prefix), nil, nil))
}

// RemoveVMGuard ends the protection of a VM.
func (c *Client) RemoveVMGuard(ctx context.Context, vm string, w Write) error {
	return c.run(ctx, w.call(http.MethodDelete, path("guards", "vm", vm), nil, nil))
}

// Lists.

// Lists iterates over all lists, by name.
func (c *Client) Lists(ctx context.Context) iter.Seq2[List, error] {
	return all[List](ctx, c, "/v1/lists", url.Values{})
}

// List returns a list without its entries.
func (c *Client) List(ctx context.Context, name string) (List, error) {
	return get[List](ctx, c, path("lists", name), nil)
}

// DeleteList deletes a list that no block is on.
func (c *Client) DeleteList(ctx context.Context, name string, w Write) error {
	return c.run(ctx, w.call(http.MethodDelete, path("lists", name), nil, nil))
}

// PutListSource makes the leader load a list from a URL, at intervals.
func (c *Client) PutListSource(ctx context.Context, name string, s ListSourceRequest, w Write) (List, error) {
	return result[List](ctx, c, w.call(http.MethodPut, path("lists", name, "source"), s, nil))
}

// DeleteListSource stops the loading of a list; its content stays.
func (c *Client) DeleteListSource(ctx context.Context, name string, w Write) (List, error) {
	return result[List](ctx, c, w.call(http.MethodDelete, path("lists", name, "source"), nil, nil))
}

// Nodes and the fleet.

// Status returns the status of the node, and of the fleet as the node sees it.
func (c *Client) Status(ctx context.Context) (Status, error) {
	return get[Status](ctx, c, "/v1/status", nil)
}

// Ready returns nil if the node is in contact with a quorum, has caught up and enforces all blocks, else the problem.
func (c *Client) Ready(ctx context.Context) error {
	_, err := get[struct{}](ctx, c, "/readyz", nil)
	return err
}

// Nodes iterates over the nodes by id.
func (c *Client) Nodes(ctx context.Context) iter.Seq2[Node, error] {
	return all[Node](ctx, c, "/v1/nodes", url.Values{})
}

// Node returns a node by id.
func (c *Client) Node(ctx context.Context, id string) (Node, error) {
	return get[Node](ctx, c, path("nodes", id), nil)
}

// DrainNode takes a node out of the voters of raft, and with undo lets it be a voter again. Its VMs stay.
func (c *Client) DrainNode(ctx context.Context, id string, undo bool, w Write) (Node, error) {
	verb := "drain"
	if undo {
		verb = "undrain"
	}
	return result[Node](ctx, c, w.call(http.MethodPost, path("nodes", id, verb), nil, nil))
}

// PatchNode changes a node.
func (c *Client) PatchNode(ctx context.Context, id string, p NodePatch, w Write) (Node, error) {
	return result[Node](ctx, c, w.call(http.MethodPatch, path("nodes", id), p, nil))
}

// RetireNode ends a node's membership for ever.
func (c *Client) RetireNode(ctx context.Context, id string, force bool, w Write) (Node, error) {
	return result[Node](ctx, c, w.call(http.MethodPost, path("nodes", id, "retire"), wire.RetireRequest{Force: force}, nil))
}

// SettleEpoch allows the nodes to delete blocks from before the epoch that are in their kernels but not in the replicated state.
func (c *Client) SettleEpoch(ctx context.Context, epoch uint64, w Write) error {
	return c.run(ctx, w.call(http.MethodPost, "/v1/fleet/settle", wire.SettleRequest{Epoch: epoch}, nil))
}

// Settings returns the fleet's settings.
func (c *Client) Settings(ctx context.Context) (Settings, error) {
	return get[Settings](ctx, c, "/v1/settings", nil)
}

// PutSettings replaces the fleet's settings.
func (c *Client) PutSettings(ctx context.Context, s SettingsRequest, w Write) (Settings, error) {
	return result[Settings](ctx, c, w.call(http.MethodPut, "/v1/settings", s, nil))
}

// Fleet returns the identity of the fleet, its certificate authorities and its gossip keys.
func (c *Client) Fleet(ctx context.Context) (Fleet, error) {
	return result[Fleet](ctx, c, call{method: http.MethodGet, path: "/v1/ca"})
}

// RotateCA begins the rotation of the fleet's certificate authority. It is refused while another one is under way.
func (c *Client) RotateCA(ctx context.Context) (Fleet, error) {
	return result[Fleet](ctx, c, call{method: http.MethodPost, path: "/v1/ca/rotate"})
}

// RotateGossipKey begins the rotation of the gossip key. It is refused while another one is under way.
func (c *Client) RotateGossipKey(ctx context.Context) (Fleet, error) {
	return result[Fleet](ctx, c, call{method: http.MethodPost, path: "/v1/gossip-key/rotate"})
}

// JoinTokens iterates over the join tokens, by id, including used and expired ones.
func (c *Client) JoinTokens(ctx context.Context) iter.Seq2[JoinToken, error] {
	return all[JoinToken](ctx, c, "/v1/join-tokens", url.Values{})
}

// CreateJoinToken creates a join token. Only the answer has its text: if that is lost, create another one.
func (c *Client) CreateJoinToken(ctx context.Context, t JoinTokenRequest) (NewJoinToken, error) {
	return result[NewJoinToken](ctx, c, call{method: http.MethodPost, path: "/v1/join-tokens", body: t})
}

// DeleteJoinToken deletes a join token, used or not.
func (c *Client) DeleteJoinToken(ctx context.Context, id string, w Write) error {
	return c.run(ctx, w.call(http.MethodDelete, path("join-tokens", id), nil, nil))
}

// Access.

// Tokens iterates over the API tokens, by name.
func (c *Client) Tokens(ctx context.Context) iter.Seq2[Token, error] {
	return all[Token](ctx, c, "/v1/tokens", url.Values{})
}

// CreateToken creates an API token. Only the answer has its secret: if that is lost, call RotateToken.
func (c *Client) CreateToken(ctx context.Context, t TokenRequest) (NewToken, error) {
	return result[NewToken](ctx, c, call{method: http.MethodPost, path: "/v1/tokens", body: t})
}

// RotateToken gives an API token a new secret. Only the answer has it: if that is lost, rotate the token again.
func (c *Client) RotateToken(ctx context.Context, name string, r TokenRotation) (NewToken, error) {
	return result[NewToken](ctx, c, call{method: http.MethodPost, path: path("tokens", name) + "/rotate", body: r})
}

// FinishTokenRotation ends the old secrets of an API token.
func (c *Client) FinishTokenRotation(ctx context.Context, name string, w Write) error {
	return c.run(ctx, w.call(http.MethodDelete, path("tokens", name)+"/old-secrets", nil, nil))
}

// DeleteToken deletes an API token.
func (c *Client) DeleteToken(ctx context.Context, name string, w Write) error {
	return c.run(ctx, w.call(http.MethodDelete, path("tokens", name), nil, nil))
}

// Users iterates over the users that log in with a password, by name.
func (c *Client) Users(ctx context.Context) iter.Seq2[User, error] {
	return all[User](ctx, c, "/v1/users", url.Values{})
}

// User returns a user.
func (c *Client) User(ctx context.Context, name string) (User, error) {
	return get[User](ctx, c, path("users", name), nil)
}

// PutUser creates a user, or changes those properties that are not empty in u. ifRevision, if not 0, is the revision the user must have.
func (c *Client) PutUser(ctx context.Context, name string, u UserRequest, ifRevision uint64) (User, error) {
	return result[User](ctx, c, call{method: http.MethodPut, path: path("users", name), body: u, ifMatch: ifRevision})
}

// DeleteUser deletes a user.
func (c *Client) DeleteUser(ctx context.Context, name string, w Write) error {
	return c.run(ctx, w.call(http.MethodDelete, path("users", name), nil, nil))
}

// ResetCodes removes the one-time codes of a user, and ends all sessions of the user.
func (c *Client) ResetCodes(ctx context.Context, name string, w Write) error {
	return c.run(ctx, w.call(http.MethodDelete, path("users", name, "codes"), nil, nil))
}

// ConfirmToken lets a token work again that waits for confirmation after a restore. It needs the Unix socket.
func (c *Client) ConfirmToken(ctx context.Context, name string, w Write) error {
	return c.run(ctx, w.call(http.MethodPost, path("tokens", name, "confirm"), nil, nil))
}

// ConfirmUser is ConfirmToken for a user.
func (c *Client) ConfirmUser(ctx context.Context, name string, w Write) error {
	return c.run(ctx, w.call(http.MethodPost, path("users", name, "confirm"), nil, nil))
}

// Sessions iterates over the sessions, of one user or of all ("").
func (c *Client) Sessions(ctx context.Context, user string) iter.Seq2[Session, error] {
	q := url.Values{}
	set(q, "user", user)
	return all[Session](ctx, c, "/v1/sessions", q)
}

// EndSession ends a session.
func (c *Client) EndSession(ctx context.Context, id string) error {
	return c.run(ctx, call{method: http.MethodDelete, path: path("sessions", id)})
}

// The audit and downloads.

// verifyWait is how long a node may take to read all its audit files.
const verifyWait = 10 * time.Minute

// VerifyAudit makes the node check the hash chain of its audit files, and whether its state continues the chain.
func (c *Client) VerifyAudit(ctx context.Context) (AuditCheck, error) {
	return result[AuditCheck](ctx, c, call{method: http.MethodGet, path: "/v1/audit/verify", wait: verifyWait})
}

// ExportAudit writes the lines of the records from first to last to w, unchanged; if last is 0, up to the newest. It is not retried: after
// an error, w has only a part of them.
func (c *Client) ExportAudit(ctx context.Context, first, last uint64, w io.Writer) error {
	return c.ExportAuditFiltered(ctx, first, last, AuditFilter{}, w)
}

// DebugBundle writes a node's debug bundle, a gzipped tar, to w. After an error, w has only a part of it.
func (c *Client) DebugBundle(ctx context.Context, w io.Writer) error {
	return c.DebugBundleWith(ctx, w, DebugOptions{})
}

// DebugBundleTraced writes a debug bundle to w, as DebugBundle does, with an execution trace of the agent. span is the length of the trace,
// at most 30 seconds.
func (c *Client) DebugBundleTraced(ctx context.Context, w io.Writer, span time.Duration) error {
	return c.DebugBundleWith(ctx, w, DebugOptions{Trace: span})
}

// DebugOptions says how long the agent records itself for a debug bundle. Each time is rounded up to seconds, and is at most 30 seconds.
type DebugOptions struct {
	Trace   time.Duration // of an execution trace; none if 0
	Profile time.Duration // of the CPU profile; the server's default (2 s) if 0
}

// DebugBundleWith writes a debug bundle to w, as DebugBundle does, with options.
func (c *Client) DebugBundleWith(ctx context.Context, w io.Writer, o DebugOptions) error {
	q := url.Values{}
	for name, span := range map[string]time.Duration{"trace": o.Trace, "profile": o.Profile} {
		if span != 0 {
			q.Set(name, strconv.Itoa(int((span+time.Second-1)/time.Second)))
		}
	}
	return c.download(ctx, "/v1/debug/bundle", q, w)
}

// Backup writes a backup of the node's state to w, encrypted for age recipients. It is not retried: after an error, w has no usable backup.
func (c *Client) Backup(ctx context.Context, recipients []string, w io.Writer) error {
	return c.download(ctx, "/v1/backup", url.Values{"recipient": recipients}, w)
}
