package devcluster

import (
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
)

// With --port 0, ports come from a range below the kernel's. Nothing listens on a port until its broker has started,
// or while it restarts, and the kernel could give one of its own to another socket in that time.
const firstPicked, lastPicked = 11000, 19999

// pickAttempts bounds the search for one unused port.
const pickAttempts = 100

// freePorts returns count ports from first on, or any unused ones if first is 0. It refuses a port that is in use.
func (d *Cluster) freePorts(flag string, first, count int) ([]int, error) {
	cause := errors.New("address already in use")
	if flag != "port" {
		cause = errors.New("port already in use (--port 0 picks free ports)")
	}

	ports := make([]int, count)
	for i := range ports {
		ports[i] = first + i
		if first == 0 {
			ports[i] = d.pickPort()
		}
		if !isUnused(ports[i]) {
			return nil, d.config.AddressError(flag, strconv.Itoa(ports[i]), cause)
		}
	}
	return ports, nil
}

// pickPort returns a port that it has not returned before. It is unused, unless the search has failed.
func (d *Cluster) pickPort() (port int) {
	for range pickAttempts {
		port = firstPicked + rand.IntN(lastPicked-firstPicked+1)
		if !slices.Contains(d.picked, port) && isUnused(port) {
			break
		}
	}
	d.picked = append(d.picked, port)
	return port
}

func isUnused(port int) bool {
	listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	if err != nil {
		return false
	}
	return listener.Close() == nil
}
