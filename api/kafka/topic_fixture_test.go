package kafka

import (
	"context"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/auth"
	"waggle/broker"
	"waggle/broker/wireid"
	"waggle/feature"
	"waggle/internal/testkit/featuretest"
)

// topicClient calls the topic handlers as one tenant with some roles. Requests and responses pass through their
// encodings, so each has only the fields of its version.
type topicClient struct {
	t      *testing.T
	server *Server
	sender call
}

// newTopicClient returns an administrator of a new tenant.
func newTopicClient(t *testing.T, env feature.Env) topicClient {
	peers := []Broker{NewBroker("a", 1), NewBroker("b", 2), NewBroker("c", 3)}
	config := Config{Env: env, ClusterID: "test", Self: peers[0], AutoCreate: true}
	config.Peers = func() []Broker { return peers }

	server, _ := newServer(config)
	t.Cleanup(server.stop)
	server.apis = map[int16]api{}
	server.add(server.topicAPIs()...)
	sender := call{tenant: uuid.New(), roles: auth.RoleAdmin, conn: &conn{server: server}}
	return topicClient{t: t, server: server, sender: sender}
}

// topicPlane returns the plane's environment with another broker, whose configuration change may edit.
func topicPlane(t *testing.T, plane *featuretest.Plane, change func(*broker.Config)) feature.Env {
	ids, err := wireid.NewCodec([]byte("key"))
	require.NoError(t, err)
	env := plane.Env
	config := broker.Config{DB: env.DB, IDs: ids, Logger: env.Logger}
	change(&config)

	env.Broker = broker.New(config)
	t.Cleanup(env.Broker.Close)
	return env
}

func (c topicClient) as(roles auth.Roles) topicClient {
	c.sender.roles = roles
	return c
}

// send returns nil if the connection would close without a response.
func (c topicClient) send(ctx context.Context, request kmsg.Request) kmsg.Response {
	c.t.Helper()
	received := kmsg.RequestForKey(request.Key())
	received.SetVersion(request.GetVersion())
	require.NoError(c.t, received.ReadFrom(request.AppendTo(nil)))

	outcome := c.server.apis[request.Key()].start(ctx, &c.sender, received)()
	if outcome.release != nil {
		defer outcome.release()
	}
	if outcome.response == nil {
		require.True(c.t, outcome.closes)
		return nil
	}

	response := request.ResponseKind()
	require.NoError(c.t, response.ReadFrom(outcome.response.AppendTo(nil)))
	return response
}

func topicDo[R kmsg.Response](c topicClient, request kmsg.Request) R {
	c.t.Helper()
	return c.send(c.t.Context(), request).(R)
}

func requireTopicCode(t *testing.T, want error, code int16) {
	t.Helper()
	require.Equal(t, want, kerr.ErrorForCode(code))
}

func metadataFor(version int16, create bool, names ...string) *kmsg.MetadataRequest {
	request := &kmsg.MetadataRequest{Version: version, AllowAutoTopicCreation: create}
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return request
}

func (c topicClient) metadata(name string) kmsg.MetadataResponseTopic {
	return topicDo[*kmsg.MetadataResponse](c, metadataFor(12, false, name)).Topics[0]
}

func (c topicClient) metadataByID(id [16]byte) kmsg.MetadataResponseTopic {
	request := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{TopicID: id}}}
	return topicDo[*kmsg.MetadataResponse](c, request).Topics[0]
}

func (c topicClient) names(request *kmsg.MetadataRequest) []string {
	var names []string
	for _, topic := range topicDo[*kmsg.MetadataResponse](c, request).Topics {
		names = append(names, *topic.Topic)
	}
	return names
}

// topicToCreate takes settings as pairs of name and value.
func topicToCreate(name string, partitions int32, settings ...string) kmsg.CreateTopicsRequestTopic {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: 3}
	for i := 0; i < len(settings); i += 2 {
		config := kmsg.CreateTopicsRequestTopicConfig{Name: settings[i], Value: &settings[i+1]}
		topic.Configs = append(topic.Configs, config)
	}
	return topic
}

func topicCreation(version int16, topics ...kmsg.CreateTopicsRequestTopic) *kmsg.CreateTopicsRequest {
	return &kmsg.CreateTopicsRequest{Version: version, Topics: topics, TimeoutMillis: 60_000}
}

func (c topicClient) create(topic kmsg.CreateTopicsRequestTopic) kmsg.CreateTopicsResponseTopic {
	return topicDo[*kmsg.CreateTopicsResponse](c, topicCreation(7, topic)).Topics[0]
}

func (c topicClient) mustCreate(name string, partitions int32, settings ...string) [16]byte {
	c.t.Helper()
	created := c.create(topicToCreate(name, partitions, settings...))
	requireTopicCode(c.t, nil, created.ErrorCode)
	return created.TopicID
}

func (c topicClient) delete(name string) int16 {
	request := &kmsg.DeleteTopicsRequest{Version: 0, TopicNames: []string{name}}
	return topicDo[*kmsg.DeleteTopicsResponse](c, request).Topics[0].ErrorCode
}

func (c topicClient) deleteByID(id [16]byte) kmsg.DeleteTopicsResponseTopic {
	request := &kmsg.DeleteTopicsRequest{Version: 6, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}}
	return topicDo[*kmsg.DeleteTopicsResponse](c, request).Topics[0]
}

func topicGrowing(version int16, name string, count int32) *kmsg.CreatePartitionsRequest {
	topics := []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: count}}
	return &kmsg.CreatePartitionsRequest{Version: version, Topics: topics}
}

func (c topicClient) grow(request *kmsg.CreatePartitionsRequest) int16 {
	return topicDo[*kmsg.CreatePartitionsResponse](c, request).Topics[0].ErrorCode
}

func topicAltering(version int16, name string, settings ...string) *kmsg.IncrementalAlterConfigsRequest {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceName: name}
	resource.ResourceType = kmsg.ConfigResourceTypeTopic
	for i := 0; i < len(settings); i += 2 {
		config := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: settings[i], Value: &settings[i+1]}
		resource.Configs = append(resource.Configs, config)
	}

	request := &kmsg.IncrementalAlterConfigsRequest{Version: version}
	request.Resources = append(request.Resources, resource)
	return request
}

func (c topicClient) alter(request *kmsg.IncrementalAlterConfigsRequest) int16 {
	return topicDo[*kmsg.IncrementalAlterConfigsResponse](c, request).Resources[0].ErrorCode
}

func topicDescribing(version int16, kind kmsg.ConfigResourceType, name string, settings ...string,
) *kmsg.DescribeConfigsRequest {
	resources := []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name, ConfigNames: settings}}
	return &kmsg.DescribeConfigsRequest{Version: version, Resources: resources}
}

func (c topicClient) describe(request *kmsg.DescribeConfigsRequest) kmsg.DescribeConfigsResponseResource {
	return topicDo[*kmsg.DescribeConfigsResponse](c, request).Resources[0]
}

// configure creates or changes a queue as an HTTP client would.
func (c topicClient) configure(name string, options map[string]any) [16]byte {
	c.t.Helper()
	request := broker.ConfigureRequest{Tenant: c.sender.tenant, Queue: name, Options: options}
	answer, err := c.server.env.Broker.Configure(c.t.Context(), request)
	require.NoError(c.t, err)
	return answer.QueueID
}

// stored returns a queue as the database has it.
func (c topicClient) stored(name string) broker.TopicDetails {
	c.t.Helper()
	found, err := c.server.env.Broker.FindTopics(c.t.Context(), c.sender.tenant, []string{name})
	require.NoError(c.t, err)
	require.Contains(c.t, found, name)
	return found[name]
}
