package boot

import (
	"encoding/json"
	"errors"

	"github.com/palisade/palisade/enforce"
)

const vmsKind = "vms"

// ErrOutdated is returned if the blocked VMs were not saved with the newest blocks, as after a release that does not save them.
var ErrOutdated = errors.New("the saved VMs are older than the saved blocks")

// savedVMs is the content of a file of blocked VMs.
type savedVMs struct {
	Blocks uint64                       `json:"blocks"` // the number of the file of blocks to which it belongs
	VMs    map[string]enforce.BlockedVM `json:"vms"`
}

// WriteVMs saves the blocked VMs, by id. It must be called again after each BlocksWriter.Begin.
func WriteVMs(dir string, vms map[string]enforce.BlockedVM) error {
	blocks, err := newestNumber(dir, blocksKind)
	if err != nil {
		return err
	}
	content, err := json.Marshal(savedVMs{Blocks: blocks, VMs: vms})
	if err != nil {
		return err
	}
	return writeDocument(dir, vmsKind, content)
}

// ReadVMs returns what WriteVMs has saved last. It never uses an older file, whose VMs may have been unblocked since.
func ReadVMs(dir string) (map[string]enforce.BlockedVM, error) {
	content, damaged, err := readDocument(dir, vmsKind)
	if err := errors.Join(err, damaged); err != nil {
		return nil, err
	}
	var saved savedVMs
	if err := json.Unmarshal(content, &saved); err != nil {
		return nil, err
	}
	if blocks, err := newestNumber(dir, blocksKind); err != nil || blocks != saved.Blocks {
		return nil, errors.Join(ErrOutdated, err)
	}
	return saved.VMs, nil
}

func newestNumber(dir, kind string) (uint64, error) {
	numbers, err := generations(dir, kind)
	if len(numbers) == 0 {
		return 0, err
	}
	return numbers[0], nil
}
