package entryhost_test

import (
	"bufio"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/apphost/entryhost"
)

// BenchmarkRequest measures the processor time of a GET request on a front, without its tunnel. The visitor and the back do as little as
// possible, so that the front takes most of this time.
func BenchmarkRequest(b *testing.B) {
	const answer = "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 6\r\n\r\nhello\n"
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				r := bufio.NewReader(c)
				for err == nil {
					var line string
					if line, err = r.ReadString('\n'); line == "\r\n" {
						_, err = io.WriteString(c, answer)
					}
				}
			}()
		}
	}()
	balancer, sites := entryhost.New(), entryhost.Sites{}
	balancer.Set([]entryhost.Replica{{ID: "b", Address: netip.MustParseAddrPort(l.Addr().String())}})
	const listen = "127.0.0.1:18099"
	if failed := sites.Set([]entryhost.Site{{Listen: listen, Handler: balancer}}); len(failed) > 0 {
		b.Fatal(failed)
	}
	defer sites.Set(nil)
	before := processor(b)
	b.ReportAllocs()
	b.SetParallelism(8)
	b.RunParallel(func(pb *testing.PB) {
		c, err := net.Dial("tcp", listen)
		if err != nil {
			b.Error(err)
			return
		}
		defer c.Close()
		r := bufio.NewReader(c)
		for pb.Next() {
			_, err := io.WriteString(c, "GET /index.html HTTP/1.1\r\nHost: shop.example\r\nUser-Agent: test\r\nAccept: */*\r\n\r\n")
			for line := ""; err == nil && !strings.HasPrefix(line, "hello"); {
				line, err = r.ReadString('\n')
			}
			if err != nil {
				b.Error(err)
				return
			}
		}
	})
	b.ReportMetric((processor(b)-before)/float64(b.N), "cpu-us/op")
}

// processor returns the time that this process has used, in microseconds.
func processor(b *testing.B) float64 {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return float64(u.Utime.Nano()+u.Stime.Nano()) / 1000
}
