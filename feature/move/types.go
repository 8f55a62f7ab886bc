package move

import (
	"github.com/palisade/palisade/feature/move/internal/homeapi"
	"github.com/palisade/palisade/feature/move/internal/migrate"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// Object is the kind of the objects in the replicated state that describe links. The id of such an object is the number of the link.
const Object = shared.LinkName

// Move is a migration that somebody asked Palisade for.
type Move = migrate.Move

// MovePhase is a phase of a migration that the VM has reached.
type MovePhase = migrate.MovePhase //nolint:revive // the name of its schema in the OpenAPI document

// MoveRequest is the body of POST /v1/vms/{id}/move.
type MoveRequest = migrate.MoveRequest //nolint:revive // the name of its schema in the OpenAPI document

// Link connects a VM with its home segment while the VM runs on a node in another segment.
type Link = state.Link

// End is a node of a link, with the address at which the other end reaches it.
type End = state.End

// Home is a node in the VM's home segment.
type Home = state.Home

// Gateway describes the host interface of a VM that its home node routes.
type Gateway = state.Gateway

// Route is a route of the home node that leads to the VM.
type Route = state.Route

// Second is an address of the away node's own network at which clients reach the VM, too.
type Second = state.Second

// VMLinks is the part of a VM's document that this feature adds.
type VMLinks = homeapi.VMLinks

// VMLink says through which node a VM reaches its home segment, and what that costs.
type VMLink = homeapi.VMLink

// VMUnlinked says why interfaces of a VM got no link, and how they can get one.
type VMUnlinked = homeapi.VMUnlinked

// VMKeptHome is the home segment of interfaces that have no link now.
type VMKeptHome = homeapi.VMKeptHome
