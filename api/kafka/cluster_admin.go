package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// brokerEndpoints is the endpoint type of DescribeCluster that asks for brokers rather than controllers.
const brokerEndpoints = 1

// describeCluster returns what Metadata says about the brokers. It needs no database and no role.
func (s *Server) describeCluster(_ context.Context, _ *call, request *kmsg.DescribeClusterRequest) kmsg.Response {
	response := request.ResponseKind().(*kmsg.DescribeClusterResponse)
	if request.EndpointType != brokerEndpoints {
		response.ErrorCode = kerr.MismatchedEndpointType.Code
		response.ErrorMessage = new("there are no separate controllers: connect with bootstrap.servers")
		return response
	}

	brokers := s.brokers()
	response.ClusterID = s.config.ClusterID
	response.ControllerID = brokers[0].ID
	for _, b := range brokers {
		entry := kmsg.NewDescribeClusterResponseBroker()
		entry.NodeID, entry.Host, entry.Port = b.ID, b.Host, b.Port
		response.Brokers = append(response.Brokers, entry)
	}
	return response
}

// describeACLs responds as Kafka does without an authorizer, which tells tools to skip ACLs.
func describeACLs(_ context.Context, _ *call, request *kmsg.DescribeACLsRequest) kmsg.Response {
	response := request.ResponseKind().(*kmsg.DescribeACLsResponse)
	response.ErrorCode = kerr.SecurityDisabled.Code
	response.ErrorMessage = new("there are no ACLs: the roles and grants of a credential decide what it may do")
	return response
}
