package dashboard

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"waggle/client"
)

func (v *visit) pushFields() []field {
	return []field{
		{Name: "queue", Label: "Queue", Value: v.param("queue")},
		{Name: "key", Label: "Key (optional)"},
		{Name: "id", Label: "Transaction ID (optional)"},
		{Name: "payload", Label: "Payload (JSON)", Type: "textarea", Value: `{"hello": "world"}`},
	}
}

func (v *visit) push() error {
	// During an outage, only the transaction ID keeps a repeated form from being stored twice.
	id := cmp.Or(v.param("id"), v.submissionID())
	item := client.Item{Queue: v.param("queue"), Key: v.param("key"), TransactionID: id}
	if item.Queue == "" {
		return refuse(http.StatusBadRequest, "Enter a queue.")
	}
	if err := json.Unmarshal([]byte(v.param("payload")), &item.Payload); err != nil {
		return refuse(http.StatusBadRequest, "The payload is not valid JSON: "+err.Error())
	}
	results, err := v.client.Push(v.ctx, []client.Item{item})
	if err == nil && results[0].Status == client.Duplicate && v.param("id") != "" {
		return refuse(http.StatusConflict, "This transaction ID is a duplicate. Enter another one.")
	}
	return err
}

func (v *visit) deleteQueue() error {
	existed, err := v.client.DeleteQueue(v.ctx, v.param("queue"))
	if err == nil && !existed {
		return refuse(http.StatusNotFound, "The queue does not exist. It may have been deleted already.")
	}
	return err
}

func (v *visit) retryOutbox() error {
	retried, err := v.client.Admin().RetryOutbox(v.ctx, v.param("name"), "")
	if err == nil && retried == 0 {
		return refuse(http.StatusNotFound, "The outbox has no failed rows. They may have been retried already.")
	}
	return err
}

func (v *visit) seekFields() []field {
	fields := []field{
		{Name: "to", Label: "Move to", Choices: []string{"time", "beginning", "end", "offset"}},
		{Name: "time", Label: "Time (UTC)", Type: "datetime-local"},
		{Name: "offset", Label: "Offset", Type: "number", Help: "The next message to deliver, in one partition"},
	}
	if v.r.URL.Query().Has("partition") {
		return fields
	}
	return append(fields, field{Name: "partition", Label: "Partition (optional)", Help: "Empty moves all partitions"})
}

func (v *visit) seek() error {
	request := client.SeekRequest{Queue: v.param("queue"), Group: v.param("group"), Partition: v.param("partition")}
	switch v.param("to") {
	case "end":
	case "beginning":
		request.To = new(time.Unix(0, 0))
	case "offset":
		offset, err := strconv.ParseInt(v.param("offset"), 10, 64)
		if err != nil || offset < 0 {
			return refuse(http.StatusBadRequest, "Enter an offset of 0 or more.")
		}
		if request.Partition == "" {
			return refuse(http.StatusBadRequest, "Enter a partition: each has its own offsets.")
		}
		request.Offset = &offset
	default:
		at, err := time.Parse("2006-01-02T15:04", v.param("time"))
		if err != nil {
			return refuse(http.StatusBadRequest, "Enter a time, or choose the beginning, the end or an offset.")
		}
		request.To = &at
	}
	return v.seekExistingGroup(request)
}

// seekExistingGroup refuses a group that was deleted after its page was opened. The API would create it again.
func (v *visit) seekExistingGroup(request client.SeekRequest) error {
	if _, err := v.groupSettings(); err != nil {
		return err
	}
	return errorOf(v.client.Seek(v.ctx, request))
}
