package dashboard

import (
	"encoding/json"
	"net/http"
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
	item := client.Item{Queue: v.param("queue"), Key: v.param("key"), TransactionID: v.param("id")}
	if item.Queue == "" {
		return refuse(http.StatusBadRequest, "Enter a queue.")
	}
	if err := json.Unmarshal([]byte(v.param("payload")), &item.Payload); err != nil {
		return refuse(http.StatusBadRequest, "The payload is not valid JSON: "+err.Error())
	}
	results, err := v.client.Push(v.ctx, []client.Item{item})
	if err == nil && results[0].Status == client.Duplicate {
		return refuse(http.StatusConflict, "This transaction ID is a duplicate. Enter another one.")
	}
	return err
}

func (v *visit) seekFields() []field {
	return []field{{Name: "to", Label: "Move to", Choices: []string{"time", "beginning", "end"}}, {Name: "time", Label: "Time (UTC)", Type: "datetime-local"}}
}

func (v *visit) seek() error {
	request := client.SeekRequest{Queue: v.param("queue"), Group: v.param("group")}
	switch v.param("to") {
	case "end":
	case "beginning":
		request.To = new(time.Unix(0, 0))
	default:
		at, err := time.Parse("2006-01-02T15:04", v.param("time"))
		if request.To = &at; err != nil {
			return refuse(http.StatusBadRequest, "Enter a time, or choose the beginning or the end.")
		}
	}
	return errorOf(v.client.Seek(v.ctx, request))
}
