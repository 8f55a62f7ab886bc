package httpapi

import (
	"github.com/palisade/palisade/httpapi/internal/access"
	"github.com/palisade/palisade/httpapi/internal/api"
	"github.com/palisade/palisade/httpapi/internal/blocks"
)

// Scope is what a caller may do.
type Scope = api.Scope

// The scopes; package fsm says what each may do.
const (
	ScopeAdmin    = api.ScopeAdmin
	ScopeOperator = api.ScopeOperator
	ScopeBilling  = api.ScopeBilling
	ScopeAuditor  = api.ScopeAuditor
	ScopeViewer   = api.ScopeViewer
	ScopeMetrics  = api.ScopeMetrics
	ScopeReporter = api.ScopeReporter
)

// Options configure a Server. Backend is required; a limit of 0 stands for the default in its comment.
type Options = api.Options

// Backend is what the API needs from its node. All methods are safe for concurrent use.
type Backend = api.Backend

// Backups makes backups. Its methods are safe for concurrent use.
type Backups = api.Backups

// Rotations replaces the keys of the fleet. Both methods block until the rotation has begun. They return a refusal as an *fsm.Error, and
// fsm.ErrUnavailable without a leader.
type Rotations = api.Rotations

// Services are things of one kind that accounts have besides VMs, such as apps. The feature must cut them off while their account is
// blocked. They appear in accounts, previews, syncs, the search and the time line.
type Services = api.Services

// ServiceEvent is what has happened to a service.
type ServiceEvent = api.ServiceEvent

// The events of services.
const (
	ServiceBegan        = api.ServiceBegan
	ServiceChanged      = api.ServiceChanged
	ServiceChangeFailed = api.ServiceChangeFailed
	ServiceTransferred  = api.ServiceTransferred
	ServiceEnded        = api.ServiceEnded
)

// ReadInput has the parameters of every read.
type ReadInput = api.ReadInput

// PageInput has the parameters of every list.
type PageInput = api.PageInput

// ReadHeaders say how old the state behind an answer is.
type ReadHeaders = api.ReadHeaders

// WriteInput has the parameters of every write.
type WriteInput = api.WriteInput

// MatchInput makes a write conditional.
type MatchInput = api.MatchInput

// CreateInput lets a PUT request create an object without the risk of replacing one.
type CreateInput = api.CreateInput

// WaitInput makes a write wait until it is in force.
type WaitInput = api.WaitInput

// ChangeInput has the parameters for changing an object that all nodes enforce.
type ChangeInput = api.ChangeInput

// WriteHeaders describe the result of a write.
type WriteHeaders = api.WriteHeaders

// Callers describes callers that only one feature knows, for example machines that other people own. Each has a key, whose hash the
// feature keeps in the replicated state. They may use Routes and nothing else of the API. Nobody else may use Routes, not even admins: a
// feature has other routes for staff.
type Callers = api.Callers

// Customers describes the listener for the hoster's customers. It serves their pages, and the routes with Operation.Customers to callers
// who have the token of an account. The API's own listeners serve no such page and accept no such token.
type Customers = api.Customers

// ObjectBilling is the kind of the object with the limit that an administrator has set. Its id is BillingLimit, and its data a BillingRate.
const (
	ObjectBilling = api.ObjectBilling
	BillingLimit  = api.BillingLimit
)

// BillingRate limits how many accounts one billing system may block in an hour.
type BillingRate = api.BillingRate

// Objects of the kind ObjectUpgrade. feature/upgrade writes them.
const (
	ObjectUpgrade = api.ObjectUpgrade
	UpgradeTimer  = api.UpgradeTimer
	UpgradeReady  = api.UpgradeReady
)

// ReadyUpgrade says since when all nodes can read a command format.
type ReadyUpgrade = api.ReadyUpgrade

// ForceInput is part of writes that add no block, but can widen existing ones.
type ForceInput = api.ForceInput

// Audit is this node's copy of the audit log. Its methods are safe for concurrent use.
type Audit = api.Audit

// AuditCheck is the result of Verify.
type AuditCheck = api.AuditCheck

// Operation describes a route.
type Operation = api.Operation

// Body describes a body in the OpenAPI document.
type Body = api.Body

// Route is a route of the API.
type Route = api.Route

// Fleet gives the handler of a feature's route access to the state and to the other nodes.
type Fleet = api.Fleet

// Answered is the answer of one node.
type Answered[A any] = api.Answered[A]

// VMDetail adds the document of a feature to the answers of GET /v1/vms/{id} and GET /v1/explain, as details.NAME.
type VMDetail = api.VMDetail

// Past knows who had VMs and addresses before. It is safe for concurrent use.
type Past = api.Past

// Upstream makes routers outside of the fleet discard the packets that a block stops, if the caller asks for that. It is safe for
// concurrent use.
type Upstream = api.Upstream

// Fields maps the fields that the state machine names in a refusal to their places in the request: {"name": {Location: "path.name"}}.
type Fields = api.Fields

// Secrets seals secrets for the replicated state, see feature.Secrets.
type Secrets = access.Secrets

// AskTries asks the leader to count login tries for the whole fleet, so that nobody gets more tries by using several nodes.
const AskTries = access.AskTries

// Tries has the limits that a login try counts against. Their keys are hashed, because they contain the user names that people typed, and
// somebody may have typed a password there.
type Tries = access.Tries

// TriesLeft is the answer to Tries.
type TriesLeft = access.TriesLeft

// TargetInput names one target in the parameters of a request.
type TargetInput = blocks.TargetInput

// SinceInput is how far back a plot goes.
type SinceInput = blocks.SinceInput
