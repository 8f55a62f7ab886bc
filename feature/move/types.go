package move

import "github.com/palisade/palisade/feature/move/internal/migrate"

// Move is a migration that somebody asked Palisade for.
type Move = migrate.Move

// MovePhase is a phase of a migration that the VM has reached.
type MovePhase = migrate.MovePhase //nolint:revive // the name of its schema in the OpenAPI document

// MoveRequest is the body of POST /v1/vms/{id}/move.
type MoveRequest = migrate.MoveRequest //nolint:revive // the name of its schema in the OpenAPI document
