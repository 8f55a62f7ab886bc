package main

import (
	"context"
	"crypto/ed25519"
	"errors"
	"io"
	"net"
	"time"

	"golang.org/x/crypto/ssh"
)

// The types of channels, besides "tcp" and "unix", which lead to an address in the VM.
const (
	linkChannel    = "link" // carries the link of another process
	commandChannel = "command"
)

// streamConn lets SSH run on a stream that has no addresses. SSH sets no deadlines.
type streamConn struct{ io.ReadWriteCloser }

func (streamConn) LocalAddr() net.Addr              { return &net.UnixAddr{} }
func (streamConn) RemoteAddr() net.Addr             { return &net.UnixAddr{} }
func (streamConn) SetDeadline(time.Time) error      { return errors.ErrUnsupported }
func (streamConn) SetReadDeadline(time.Time) error  { return errors.ErrUnsupported }
func (streamConn) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }

// connect opens this machine's end of a link. The stream is private, so neither end authenticates the other.
func connect(stream io.ReadWriteCloser) (*ssh.Client, error) {
	config := &ssh.ClientConfig{HostKeyCallback: ssh.InsecureIgnoreHostKey()}
	config.Ciphers = []string{ssh.CipherChaCha20Poly1305} // the emulated CPU has no AES instructions
	conn, channels, requests, err := ssh.NewClientConn(streamConn{stream}, "vm", config)
	if err != nil {
		return nil, err
	}
	return ssh.NewClient(conn, channels, requests), nil // it refuses all channels that the VM opens
}

// forward passes a listener's connections on to the same address in the VM.
func forward(l net.Listener, link *ssh.Client, channelType string) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			if channel, requests, err := link.OpenChannel(channelType, []byte(l.Addr().String())); err == nil {
				go ssh.DiscardRequests(requests)
				splice(conn, channel)
			}
		}()
	}
}

// splice copies in both directions until one side closes.
func splice(a, b io.ReadWriteCloser) {
	go func() {
		_, _ = io.Copy(b, a)
		_ = b.Close()
	}()
	_, _ = io.Copy(a, b)
	_ = a.Close()
}

// serve is the VM's end of a link. Commands are arguments for program.
func serve(ctx context.Context, stream io.ReadWriteCloser, program string) error {
	key, err := ssh.NewSignerFromKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))) // SSH needs one, but nobody checks it
	if err != nil {
		return err
	}
	config := &ssh.ServerConfig{NoClientAuth: true}
	config.AddHostKey(key)
	_, channels, requests, err := ssh.NewServerConn(streamConn{stream}, config)
	if err != nil {
		return err
	}
	go ssh.DiscardRequests(requests)
	for offer := range channels {
		go serveChannel(ctx, offer, program)
	}
	return nil
}

// serveChannel reports a failed connection by closing the channel.
func serveChannel(ctx context.Context, offer ssh.NewChannel, program string) {
	channel, requests, err := offer.Accept()
	if err != nil {
		return
	}
	defer func() { _ = channel.Close() }()
	interrupted, interrupt := context.WithCancel(ctx)
	go func() {
		<-requests // interruptRequest, or the caller is gone
		interrupt()
		ssh.DiscardRequests(requests)
	}()
	switch offer.ChannelType() {
	case linkChannel:
		_ = serve(ctx, channel, program)
	case commandChannel:
		serveCommand(interrupted, channel, program, offer.ExtraData())
	default:
		if conn, err := new(net.Dialer).DialContext(ctx, offer.ChannelType(), string(offer.ExtraData())); err == nil {
			splice(conn, channel)
		}
	}
}
