package testnet

import (
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// PacketSocket returns a non-blocking socket that receives all frames of a device.
func PacketSocket(device string) (int, error) {
	const all = 0x0300 // ETH_P_ALL in network order
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, all)
	if err != nil {
		return 0, os.NewSyscallError("socket", err)
	}
	i, err := net.InterfaceByName(device)
	if err != nil {
		return 0, err
	}
	return fd, unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: all, Ifindex: i.Index})
}
