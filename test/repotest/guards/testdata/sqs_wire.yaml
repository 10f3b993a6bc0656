- name: attributes alone are not a wire object
  file: broker/segment/wire.go
  old: "m[0] <= tagAttributes"
  new: "m[0] <= tagTimestamp"
  package: broker/segment
  test: TestStoredFormOfAttributes

- name: WithoutAttributes keeps the attributes
  file: broker/segment/attributes.go
  old: "return tag == tagAttributes"
  new: "return false"
  package: broker/segment
  test: TestWithoutAttributesKeepsEveryOtherField

- name: an embedded client may push any number of attributes
  file: internal/feature/pushitem/attributes.go
  old: "len(attributes.Message) > compact.MaxAttributes"
  new: "false"
  package: internal/feature/pushitem
  test: TestAttributeLimitsHoldAtTheirBoundaries

- name: attribute values are unbounded
  file: internal/feature/pushitem/attributes.go
  old: "size > MaxAttributeBytes"
  new: "size < 0"
  package: internal/feature/pushitem
  test: TestAttributeLimitsHoldAtTheirBoundaries

- name: attribute names, types and trace headers are unbounded
  file: internal/feature/pushitem/attributes.go
  old: "len(text) > limit || "
  new: ""
  package: internal/feature/pushitem
  test: TestAttributeLimitsHoldAtTheirBoundaries

- name: a string attribute may hold what an SQS response cannot
  file: internal/feature/pushitem/attributes.go
  old: "!isSQSText(attribute.Value)"
  new: "false"
  package: internal/feature/pushitem
  test: TestAttributesMustFitAnSQSResponse

- name: attribute names may repeat
  file: internal/feature/pushitem/attributes.go
  old: "attributes.Message[:i]"
  new: "nil"
  package: internal/feature/pushitem
  test: TestAttributesMustFitAnSQSResponse

- name: a compact push is read on for any count of attributes
  file: internal/domain/compact/attributes.go
  old: "count > MaxAttributes"
  new: "count > 1<<20"
  package: api
  test: TestAMalformedCompactPushIsRefused

- name: a JSON push is read on for any count of attributes
  file: api/wire_attributes.go
  old: "len(elements) > compact.MaxAttributes"
  new: "false"
  package: api
  test: TestMalformedAttributesAreRefused

- name: the dashboard shows a whole attribute value
  file: internal/frontend/dashboard/page.go
  old: "cmp.Or(shorten(s, 2000),"
  new: "cmp.Or(s,"
  package: internal/frontend/dashboard
  test: TestDashboardShowsBinaryMessages

- name: an attribute's name can reorder the text of a page
  file: internal/frontend/dashboard/payload.go
  old: "label := visible(fmt.Sprintf("
  new: "label := string(fmt.Sprintf("
  package: internal/frontend/dashboard
  test: TestDashboardShowsBinaryMessages

- name: SQS consumers get headers of any size
  file: internal/frontend/sqs/action/message_out.go
  old: "if size > room {"
  new: "if false {"
  package: internal/frontend/sqs/e2e
  test: TestMessagesCrossBetweenSQSAndOtherProtocols
