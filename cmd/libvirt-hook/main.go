// Command libvirt-hook does the same as "palisade hook libvirt". It is a separate program because libvirt waits for its hook, and a small
// program starts faster.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/palisade/palisade/internal/linux/hook"
)

func main() { os.Exit(mainCode()) }

func mainCode() int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	call, ok := hook.Parse(os.Args[1:])
	if !ok {
		fmt.Fprintln(os.Stderr, "usage: palisade-libvirt-hook [--config FILE] GUEST OPERATION SUB-OPERATION EXTRA")
		return 2
	}
	return call.Exit(ctx, os.Stdin, os.Stderr)
}
