package peer

import (
	"errors"
	"fmt"
	"net/http"

	"waggle/internal/domain/discoverywire"
)

const (
	// ClusterHeader has the cluster ID of a forwarded request.
	ClusterHeader = "Waggle-Peer-Cluster"
	// SenderHeader has the start ID of the broker that forwards a request.
	SenderHeader = "Waggle-Peer-Sender"
	// ReceiverHeader has the start ID of the broker that a request is for. That broker repeats it in the response.
	ReceiverHeader = discoverywire.ReceiverHeader

	// pathPrefix keeps an earlier release that has taken the receiver's address from serving the request.
	pathPrefix = "/api/v1/peer"
)

// ErrUnregistered means that a request was not sent, because no trusted broker has its address.
var ErrUnregistered = errors.New("no broker with this address is registered in this database")

// Transport returns a transport for requests to the advertised URLs of other brokers.
func (d *Directory) Transport(base http.RoundTripper) http.RoundTripper {
	return &transport{directory: d, base: base}
}

type transport struct {
	directory *Directory
	base      http.RoundTripper
}

// RoundTrip implements http.RoundTripper. It sends a refused request once more if the receiver has been restarted.
func (t *transport) RoundTrip(request *http.Request) (*http.Response, error) {
	address := request.URL.Scheme + "://" + request.URL.Host
	hasBody := request.Body != nil && request.Body != http.NoBody
	receiver, found := t.directory.at(address)
	if !found {
		if hasBody {
			_ = request.Body.Close()
		}
		return nil, fmt.Errorf("%s: %w", address, ErrUnregistered)
	}

	response, err := t.base.RoundTrip(t.named(request, &receiver))
	if err != nil || response.StatusCode != http.StatusMisdirectedRequest {
		return response, err
	}

	t.directory.Refresh(request.Context())
	successor, found := t.directory.at(address)
	if !found || successor.StartID == receiver.StartID || hasBody && request.GetBody == nil {
		return response, nil
	}
	_ = response.Body.Close()

	again := t.named(request, &successor)
	if hasBody {
		if again.Body, err = request.GetBody(); err != nil {
			return nil, err
		}
	}
	return t.base.RoundTrip(again)
}

func (t *transport) named(request *http.Request, receiver *entry) *http.Request {
	named := request.Clone(request.Context())
	named.Header.Set(ClusterHeader, t.directory.cluster.String())
	named.Header.Set(SenderHeader, t.directory.self.String())
	named.Header.Set(ReceiverHeader, receiver.StartID.String())

	named.URL.Path = pathPrefix + request.URL.Path
	named.URL.RawPath = pathPrefix + request.URL.EscapedPath()
	return named
}
