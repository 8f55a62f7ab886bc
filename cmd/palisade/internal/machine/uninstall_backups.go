package machine

import (
	"fmt"
	"strings"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/cmd/palisade/internal/uninstall"
	"github.com/palisade/palisade/internal/node/backup"
)

// The values of uninstall's --backups.
const backupsKeep, backupsDelete = "keep", "delete"

// backupPlan says what happens to the backups of a node that the fleet does not retire now. They may be all that is left of the fleet.
type backupPlan struct {
	steps    []uninstall.Step
	note     string // about what stays
	question string // not "" if the admin must choose first
}

// planBackups leaves no key beside the backups that it opens, unless choice says so. It deletes no backup's only key without a choice.
func planBackups(home backup.Home, choice string) (backupPlan, error) {
	folder, keyDir := cli.Cell(home.Folder), cli.Cell(home.KeyDir)
	left, err := home.Leftovers()
	switch {
	case err == nil && left == nil:
		return backupPlan{}, nil
	case choice == backupsKeep:
		return backupPlan{note: fmt.Sprintf("This node's backups in %s stay, and so do their keys in %s. "+
			"Together they reveal the fleet's secrets.\n", folder, keyDir)}, nil
	case err != nil:
		return backupPlan{}, fmt.Errorf("the keys of this node's backups: %w; --backups keep leaves them as they are", err)
	case choice == backupsDelete:
		return backupPlan{steps: []uninstall.Step{{Text: wipeText(home) + ", for " + nameFleets(left.Fleets), Do: left.DeleteAll}}}, nil
	case left.Needed == "":
		return backupPlan{
			steps: []uninstall.Step{{Text: "delete the keys of this node's backups in " + home.KeyDir, Do: left.DeleteKeys}},
			note:  fmt.Sprintf("This node's backups in %s stay. Only an admin's key will open them.\n", folder),
		}, nil
	}
	return backupPlan{question: fmt.Sprintf("The keys in %s open this node's backups of %s, which have secrets, and %s.\n"+
		"--backups delete deletes all these keys and backups. Copies elsewhere, as on a share, become unreadable too, "+
		"unless an admin's key opens them.\n"+
		"Give it if each fleet goes on, is no longer needed, or has a backup that opens without these keys. "+
		"--backups keep leaves keys and backups on this disk.",
		keyDir, nameFleets(left.Fleets), cli.Cell(left.Needed))}, nil
}

func nameFleets(ids []string) string {
	if len(ids) == 1 {
		return "the fleet " + cli.Cell(ids[0])
	}
	return "the fleets " + cli.Cell(strings.Join(ids, ", "))
}

func wipeText(home backup.Home) string {
	return "delete this node's backups in " + home.Folder + ", and their keys"
}
