package kafka

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/leaderepoch"
)

// api is one request type and the versions that are advertised for it.
type api struct {
	key      kmsg.Key
	min, max int16
	// start runs when the request has been read, in the order of arrival, and must not wait for the database.
	// ctx ends when a reply closes the connection or the server stops. See longPolls for the requests that end sooner.
	start func(ctx context.Context, c *call, request kmsg.Request) pending
}

// pending finishes a request. It is called exactly once, after the responses before it, even if the connection is gone.
// The request's bytes stay valid until it has returned. If the token expires before then, it is called only for Produce
// and SASL, so no other start may have an effect.
type pending func() reply

// reply is the outcome of a request.
type reply struct {
	// response is nil if the client expects none.
	response kmsg.Response
	// release, unless nil, is called once the response has been written or dropped.
	release func()
	// scarce, unless nil, reports whether other requests wait for what release frees.
	scarce func() bool
	// closes ends the connection after the response.
	closes bool
}

// handle declares a request type whose handler runs after the responses before it.
func handle[R kmsg.Request](key kmsg.Key, minVersion, maxVersion int16,
	handler func(ctx context.Context, c *call, request R) kmsg.Response,
) api {
	start := func(ctx context.Context, c *call, request kmsg.Request) pending {
		return func() reply { return reply{response: handler(ctx, c, request.(R))} }
	}
	return api{key: key, min: minVersion, max: maxVersion, start: start}
}

// register builds the table of request types. Background work runs in s.running until ctx ends.
func (s *Server) register(ctx context.Context) {
	s.apis = map[int16]api{}
	s.add(handle(kmsg.ApiVersions, 0, 3, s.apiVersions))
	s.add(saslAPIs()...)

	// Topics.
	s.add(s.topicAPIs()...)

	// Produce.
	s.add(s.transactionAPIs()...)
	s.add(s.produceAPIs(ctx)...)

	// Fetch.
	s.add(s.fetchAPI(), handle(kmsg.ListOffsets, 0, 7, s.listOffsets))
	s.add(handle(kmsg.OffsetForLeaderEpoch, 0, 4, s.offsetForLeaderEpoch))
	s.add(handle(kmsg.DeleteRecords, 0, 2, settled(s, s.deleteRecords)))

	// Groups.
	s.add(s.groupAPIs(ctx)...)
}

func (s *Server) add(apis ...api) {
	for _, a := range apis {
		s.apis[a.key.Int16()] = a
	}
}

func (s *Server) apiVersions(_ context.Context, c *call, request *kmsg.ApiVersionsRequest) kmsg.Response {
	c.conn.epochs = leaderepoch.NewClient(request.ClientSoftwareName, request.ClientSoftwareVersion)
	return s.versions(request.Version)
}

// unsupportedVersions tells a newer client which versions to use, in the one format that it can surely read.
func (s *Server) unsupportedVersions() kmsg.Response {
	response := s.versions(0)
	response.ErrorCode = kerr.UnsupportedVersion.Code
	return response
}

func (s *Server) versions(version int16) *kmsg.ApiVersionsResponse {
	response := kmsg.NewPtrApiVersionsResponse()
	response.Version = version
	for _, key := range slices.Sorted(maps.Keys(s.apis)) {

		entry := kmsg.NewApiVersionsResponseApiKey()
		entry.ApiKey = key
		entry.MinVersion = s.apis[key].min
		entry.MaxVersion = s.apis[key].max
		response.ApiKeys = append(response.ApiKeys, entry)
	}
	return response
}
