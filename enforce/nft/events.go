package nft

import (
	"context"
	"errors"
	"fmt"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// Listen calls notice when another program has changed rules in the network namespace NetNS (0: that of this process), until ctx ends.
// One change may cause several calls, and one that is made during a transaction of this process causes none.
//
// Listening is not free. While anybody listens, the kernel prepares a message for every element of every transaction on the machine, in all
// namespaces, and keeps 8 KiB for each until the transaction ends. So this process does not listen during its own transactions.
func (c *Changes) Listen(ctx context.Context, netNS int, notice func()) error {
	events, err := netlink.Dial(unix.NETLINK_NETFILTER, &netlink.Config{NetNS: netNS})
	if err != nil {
		return fmt.Errorf("listen to the events of nftables: %w", err)
	}
	defer func() { _ = events.Close() }()
	defer context.AfterFunc(ctx, func() { _ = events.Close() })()
	defer func() { _ = c.listenOn(nil) }()
	if err := c.listenOn(events); err != nil && ctx.Err() == nil {
		return fmt.Errorf("listen to the events of nftables: %w", err)
	}
	for {
		_, err := events.Receive()
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && !errors.Is(err, unix.ENOBUFS): // lost events also mean that rules have changed
			return fmt.Errorf("read the events of nftables: %w", err)
		}
		notice()
	}
}

func (c *Changes) listenOn(events *netlink.Conn) error {
	defer c.take()()
	if c.events = events; events == nil {
		return nil
	}
	return events.JoinGroup(unix.NFNLGRP_NFTABLES)
}

// pauseEvents stops listening until the returned function is called. The caller has the turn. Both steps fail only on a socket that Listen
// has just closed.
func (c *Changes) pauseEvents() (resume func()) {
	if c.events == nil {
		return func() {}
	}
	_ = c.events.LeaveGroup(unix.NFNLGRP_NFTABLES)
	return func() { _ = c.events.JoinGroup(unix.NFNLGRP_NFTABLES) }
}
