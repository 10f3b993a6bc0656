package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// doneCodes are the results that an administrative client may take to mean that its change has been made.
var doneCodes = []int16{
	0, kerr.TopicAlreadyExists.Code, kerr.InvalidPartitions.Code,
	kerr.UnknownTopicOrPartition.Code, kerr.UnknownTopicID.Code, kerr.GroupIDNotFound.Code,
}

// entryResult points to the result of one entry of a response. message is nil if the response has none.
type entryResult struct {
	code    *int16
	message **string
}

// settled makes the handler of an administrative change wait for the database's synchronous standbys, because it may
// find from a plain read that nothing is left to do. If they do not confirm, the client is told to retry.
// Its changes go to the audit trail.
func settled[R kmsg.Request](s *Server, handler func(context.Context, *call, R) kmsg.Response,
) func(context.Context, *call, R) kmsg.Response {
	return func(ctx context.Context, c *call, request R) kmsg.Response {
		ctx, settle := s.env.DB.SettleAfter(ctx)
		response := handler(s.audited(ctx, c), c, request)

		results, retry := entryResults(response)
		done := slices.DeleteFunc(results, func(r entryResult) bool { return !slices.Contains(doneCodes, *r.code) })
		if len(done) == 0 || settle() == nil {
			return response
		}

		for _, result := range done {
			*result.code = retry.Code
			if result.message != nil {
				*result.message = new("the database did not confirm that the result is durable: retry the request")
			}
		}
		return response
	}
}

// entryResults returns the results in a response, and the error after which clients retry its request.
func entryResults(response kmsg.Response) (results []entryResult, retry *kerr.Error) {
	add := func(code *int16, message **string) { results = append(results, entryResult{code, message}) }

	switch r := response.(type) {
	case *kmsg.CreateTopicsResponse:
		for i := range r.Topics {
			add(&r.Topics[i].ErrorCode, &r.Topics[i].ErrorMessage)
		}
	case *kmsg.DeleteTopicsResponse:
		for i := range r.Topics {
			add(&r.Topics[i].ErrorCode, &r.Topics[i].ErrorMessage)
		}
	case *kmsg.CreatePartitionsResponse:
		for i := range r.Topics {
			add(&r.Topics[i].ErrorCode, &r.Topics[i].ErrorMessage)
		}
	case *kmsg.IncrementalAlterConfigsResponse:
		for i := range r.Resources {
			add(&r.Resources[i].ErrorCode, &r.Resources[i].ErrorMessage)
		}
	case *kmsg.AlterConfigsResponse:
		for i := range r.Resources {
			add(&r.Resources[i].ErrorCode, &r.Resources[i].ErrorMessage)
		}
	case *kmsg.AlterPartitionAssignmentsResponse:
		for _, topic := range r.Topics {
			for i := range topic.Partitions {
				add(&topic.Partitions[i].ErrorCode, &topic.Partitions[i].ErrorMessage)
			}
		}
	case *kmsg.DeleteRecordsResponse:
		for _, topic := range r.Topics {
			for i := range topic.Partitions {
				add(&topic.Partitions[i].ErrorCode, nil)
			}
		}
	case *kmsg.DeleteGroupsResponse:
		for i := range r.Groups {
			add(&r.Groups[i].ErrorCode, nil)
		}
		return results, kerr.CoordinatorNotAvailable
	case *kmsg.OffsetDeleteResponse:
		add(&r.ErrorCode, nil)
		return results, kerr.CoordinatorNotAvailable
	}
	return results, kerr.RequestTimedOut
}
