package apicmd

import (
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/node/backup"
	"github.com/palisade/palisade/internal/node/filestore"
)

func TestABackupThatLacksFilesIsNotCalledWhole(t *testing.T) {
	var out strings.Builder
	reportBackup(&out, &backup.Content{Files: &filestore.Contents{Missing: []string{"node-2 does not answer"}}}, "fleet.backup")
	if strings.Contains(out.String(), "whole") || !strings.Contains(out.String(), "some files are missing") {
		t.Error(out.String())
	}
}
