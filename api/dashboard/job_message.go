package dashboard

import (
	"net/http"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
)

var sendMessageAction = action{
	label: "Send message", done: "The message was sent.",
	note: "Only this job gets it, when it next receives on the topic. It cannot be taken back.",
	fields: func(v *visit) []field {
		v.nameJob()
		return []field{{Name: "topic", Label: "Topic", Value: v.param("topic")}, valueField}
	},
	run: (*visit).sendMessage,
}

// messageButtons returns the button that sends a message to a job, if that can get one. The topic may be empty.
func (v *visit) messageButtons(status *client.JobStatus, topic string) []cell {
	handle, err := v.client.Job(status.Job)
	if err != nil || status.State.Final() || status.Undoing {
		return nil
	}

	job := handle.Ref()
	if _, isOfApp := taskinfo.AppOf(job.Queue); !isOfApp || job.Group != taskinfo.Group {
		return nil
	}
	return []cell{v.button("send-message", "queue", job.Queue, "group", job.Group, "job", status.Job, "topic", topic)}
}

func (v *visit) sendMessage() error {
	// The form shows the queue and the group, so the handle must not name others.
	handle, err := v.client.Job(v.param("job"))
	if err != nil || handle.Ref().Queue != v.param("queue") || handle.Ref().Group != v.param("group") {
		return errNoJobSelected
	}

	// The ID keeps a form from being stored twice if the response to its first submission is lost.
	message := client.JobMessage{Topic: v.param("topic"), ID: v.submissionID()}
	if err := stepinfo.CheckTopic("The topic", message.Topic); err != nil {
		return refuse(http.StatusBadRequest, err.Error()+".")
	}
	if message.Value, err = v.typedValue(); err != nil {
		return err
	}
	return errorOf(handle.Send(v.ctx, message))
}
