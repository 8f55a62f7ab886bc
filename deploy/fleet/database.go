package fleet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"github.com/palisade/palisade/deploy/fleet/mariadb"
)

// databaseDir is the directory with the files of the fleet's database server.
const databaseDir = "database"

// DatabaseSocket returns the path of the database server's socket, "" if the fleet has no server.
func (f *Fleet) DatabaseSocket() string {
	if f.snapshot().Database.PID == 0 {
		return ""
	}
	return mariadb.Socket(filepath.Join(f.dir, databaseDir))
}

// startDatabase starts a MariaDB server and lets all agents write into it.
func (f *Fleet) startDatabase(ctx context.Context) error {
	f.progress("starting a MariaDB server for the record")
	dir := filepath.Join(f.dir, databaseDir)
	if err := mariadb.Create(ctx, dir, "CREATE DATABASE IF NOT EXISTS palisade;\n"); err != nil {
		return err
	}
	log, socket := filepath.Join(dir, "log"), mariadb.Socket(dir)
	p, err := f.launch(mariadb.Command(dir), nil, log)
	if err != nil {
		return err
	}
	err = f.update(func(s *state) {
		s.Database = p
		s.Config += fmt.Sprintf("[record]\naddress = %q\nuser = \"root\"\n", socket)
	})
	if err != nil {
		return err
	}
	return Until(ctx, time.Minute, 20*time.Millisecond, func() error {
		var d net.Dialer
		c, err := d.DialContext(ctx, "unix", socket)
		if err == nil {
			return c.Close()
		}
		if !p.Alive() {
			return permanent{errors.New("the database server has ended: " + tail(log, 5))}
		}
		return err
	})
}
