package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

// A program is the linked tests of one package. It runs one test at a time, because all its processes share the switch's files.
type program struct {
	pkg     *goPackage
	dir     string    // has the executable and the switch's files
	mutants []*mutant // the whole sample
}

type result struct {
	passed  bool
	reached []*mutant // their operands had the deciding value
	took    time.Duration
}

func (p program) executable() string {
	return filepath.Join(p.dir, filepath.Base(p.pkg.ImportPath)+".test")
}

func (p program) link(ctx context.Context, overlay string) error {
	flags := fmt.Sprintf("-ldflags=-s -w -X '%s/%s.dir=%s'", p.pkg.Module.Path, switchPackage, p.dir)
	_, err := output(ctx, "go", "test", "-c", "-vet=off", "-overlay="+overlay, flags, "-o", p.executable(), p.pkg.ImportPath)
	return err
}

func (p program) command(ctx context.Context, flag string) *exec.Cmd {
	command := exec.CommandContext(ctx, p.executable(), "-test.short", "-test.failfast", "-test.paniconexit0", flag)
	command.Dir = p.pkg.folder()
	command.Env = append(command.Environ(), "PALISADE_TEST_STRICT=", "UPDATE_GOLDEN=", "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=0s")
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGKILL) }
	return command
}

// quickTests returns the names of the quick tests that match the pattern.
func (p program) quickTests(ctx context.Context, pattern *regexp.Regexp) ([]string, error) {
	names, err := p.command(ctx, "-test.list=.").Output()
	if err != nil {
		return nil, fmt.Errorf("list the tests of %s: %w", p.pkg.folder(), err)
	}
	test, costly := regexp.MustCompile(`^(Test|Fuzz|Example)\w*$`), regexp.MustCompile(`^Test(Slow|Release)`)
	return slices.DeleteFunc(strings.Split(string(names), "\n"), func(name string) bool {
		return !test.MatchString(name) || costly.MatchString(name) || !pattern.MatchString(name)
	}), nil
}

// run runs one test with these mutants active. A test that exceeds the timeout has failed.
func (p program) run(ctx context.Context, test string, active []*mutant, timeout time.Duration) (result, error) {
	flags := make([]byte, len(p.mutants))
	for _, m := range active {
		flags[m.id] = 1
	}
	reachedFile := filepath.Join(p.dir, "reached")
	if err := errors.Join(os.WriteFile(filepath.Join(p.dir, "active"), flags, 0o600), os.WriteFile(reachedFile, nil, 0o600)); err != nil {
		return result{}, err
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	command := p.command(limited, "-test.run=^"+test+"$")
	begin := time.Now()
	if err := command.Start(); err != nil {
		return result{}, err
	}
	r := result{passed: command.Wait() == nil}
	r.took = time.Since(begin)
	reached, err := os.ReadFile(reachedFile)
	for id, flag := range reached {
		if flag == 1 {
			r.reached = append(r.reached, p.mutants[id])
		}
	}
	return r, errors.Join(err, ctx.Err())
}
