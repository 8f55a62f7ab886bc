package record

import (
	"context"
	"database/sql"
	"embed"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/palisade/palisade/internal/util/files"
	"github.com/palisade/palisade/internal/util/manual"
)

const (
	connectTimeout = 5 * time.Second
	// answerTimeout is how long the server may be silent. It ends the wait for a server that has failed without closing the connection.
	answerTimeout = time.Minute
)

// open returns a pool of connections to the database. It does not connect yet.
func open(cfg *Config) (*sql.DB, error) {
	c := mysql.NewConfig()
	c.Net, c.Addr = "tcp", cfg.Address
	if cfg.socket() {
		c.Net = "unix"
	}
	c.User, c.DBName, c.ParseTime = cfg.User, cfg.Database, true
	c.Timeout, c.ReadTimeout, c.WriteTimeout = connectTimeout, answerTimeout, answerTimeout
	c.Logger = &mysql.NopLogger{} // the driver also returns the errors that it logs
	// Without a strict mode, the server would cut or change values that do not fit.
	c.Params = map[string]string{"sql_mode": "'STRICT_ALL_TABLES'"}
	var err error
	if c.TLS, err = cfg.clientTLS(); err != nil {
		return nil, err
	}
	err = c.Apply(mysql.Charset("utf8mb4", "utf8mb4_bin"), mysql.BeforeConnect(func(_ context.Context, c *mysql.Config) error {
		if cfg.PasswordFile == "" {
			return nil
		}
		password, err := files.ReadSecret(cfg.PasswordFile)
		if err != nil {
			return fmt.Errorf("record.password_file: %w", err)
		}
		c.Passwd = password
		return nil
	}))
	if err != nil {
		return nil, err
	}
	connector, err := mysql.NewConnector(c)
	if err != nil {
		return nil, err
	}
	db := sql.OpenDB(connector)
	db.SetMaxOpenConns(2)
	db.SetConnMaxIdleTime(5 * time.Second) // leaves the server's connections to other nodes
	return db, nil
}

//go:embed schema/*.sql
var schema embed.FS

// newest is the number of the newest migration: the file schema/NUMBER.sql. A migration only adds, so that all nodes can go on
// writing during an upgrade.
const newest = 4

// Numbers of the server's errors.
const (
	errExists  = 1050 // a table or view
	errNoTable = 1146
	// errDeadlock tells one of several transactions to begin again.
	errDeadlock = 1213
)

func refused(err error, number uint16) bool {
	e := new(mysql.MySQLError)
	return errors.As(err, &e) && e.Number == number
}

// migrate brings the schema to the newest version. Several nodes may call it at once: each statement is harmless when it is repeated, so it
// needs no lock, which some clusters of database servers refuse. Once the schema is current, the database user needs no right to change it.
func migrate(ctx context.Context, db *sql.DB) error {
	version, err := schemaVersion(ctx, db)
	for n := version + 1; n <= newest && err == nil; n++ {
		if err = apply(ctx, db, n); err != nil {
			err = fmt.Errorf("migration %d of the schema (see %s for the rights that it needs): %w", n, manual.Locate("docs/guides/database.md"), err)
		}
	}
	return err
}

// schemaVersion returns the number of the last migration that was applied, 0 for an empty database.
func schemaVersion(ctx context.Context, db *sql.DB) (n int, err error) {
	err = db.QueryRowContext(ctx, "SELECT COALESCE(MAX(version), 0) FROM schema_version").Scan(&n)
	if refused(err, errNoTable) {
		return 0, nil
	}
	return n, err
}

// apply applies a migration. The server commits after each statement that changes the schema, so each must be harmless when it is repeated.
func apply(ctx context.Context, db *sql.DB, n int) error {
	text, err := schema.ReadFile(fmt.Sprintf("schema/%d.sql", n))
	if err != nil {
		return err
	}
	statements := append([]string{"CREATE TABLE IF NOT EXISTS schema_version (version INT NOT NULL PRIMARY KEY, applied_at DATETIME NOT NULL)"},
		strings.Split(strings.TrimSuffix(strings.TrimSpace(string(text)), ";"), ";\n")...)
	for _, s := range statements {
		if _, err := db.ExecContext(ctx, s); err != nil && !refused(err, errExists) { // not every server knows IF NOT EXISTS for views
			return err
		}
	}
	const done = "INSERT INTO schema_version VALUES (?, UTC_TIMESTAMP()) ON DUPLICATE KEY UPDATE version = schema_version.version"
	return together(ctx, db, done, n)
}

// together executes a statement that other nodes may execute at the same time. It repeats the statement after a deadlock, in which one node
// always gets through.
func together(ctx context.Context, db *sql.DB, statement string, args ...any) error {
	_, err := db.ExecContext(ctx, statement, args...)
	for refused(err, errDeadlock) && ctx.Err() == nil {
		_, err = db.ExecContext(ctx, statement, args...)
	}
	return err
}

// claim assigns the database to a fleet, or returns an error if it belongs to another one. Ids of blocks are unique only within a fleet, so
// two fleets need two databases.
func claim(ctx context.Context, db *sql.DB, fleet string) error {
	const insert = "INSERT INTO fleet (id, version) SELECT ?, 0 FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM fleet) ON DUPLICATE KEY UPDATE version = fleet.version"
	if err := together(ctx, db, insert, fleet); err != nil {
		return err
	}
	var owner string
	if err := db.QueryRowContext(ctx, "SELECT id FROM fleet").Scan(&owner); err != nil {
		return err
	}
	if owner != fleet {
		return fmt.Errorf("the database holds the record of the fleet %s; this is %s, which needs a database of its own", owner, fleet)
	}
	return nil
}
