- name: JSON repairs invalid text
  file: internal/frontend/sqs/protocol/json_decode.go
  old: "return bytes.ReplaceAll(d.scratch, []byte(string(utf8.RuneError)), []byte{0xff})"
  new: "return utf8.AppendRune(d.scratch, ' ')"
  package: internal/frontend/sqs/protocol
  test: TestInvalidTextStaysInvalid
- name: a long JSON batch gets another error
  file: internal/frontend/sqs/protocol/json_decode.go
  old: "len(*list) == maxElements && tooMany != nil"
  new: "false"
  package: internal/frontend/sqs/protocol
  test: TestListsAndMapsAreBounded
- name: JSON lists and maps are unbounded
  file: internal/frontend/sqs/protocol/json_decode.go
  old: "if length == maxElements {"
  new: "if false {"
  package: internal/frontend/sqs/protocol
  test: TestListsAndMapsAreBounded
- name: the values of a JSON request are unbounded
  file: internal/frontend/sqs/protocol/json_decode.go
  old: "d.values > maxValues"
  new: "false"
  package: internal/frontend/sqs/protocol
  test: TestTheValuesOfARequestAreBounded
- name: Query parameters are unbounded
  file: internal/frontend/sqs/protocol/query_parameters.go
  old: "f.count > maxValues || "
  new: ""
  package: internal/frontend/sqs/protocol
  test: TestTheValuesOfARequestAreBounded
- name: the tree of parameters is unbounded
  file: internal/frontend/sqs/protocol/query_parameters.go
  old: " || f.nodes > 2*maxValues"
  new: ""
  package: internal/frontend/sqs/protocol
  test: TestTheValuesOfARequestAreBounded
- name: the children of a parameter are unbounded
  file: internal/frontend/sqs/protocol/query_parameters.go
  old: "len(node.children) == maxElements"
  new: "false"
  package: internal/frontend/sqs/protocol
  test: TestListsAndMapsAreBounded
- name: a parameter's name may have any length
  file: internal/frontend/sqs/protocol/query_parameters.go
  old: " || len(name) > maxNameBytes"
  new: ""
  package: internal/frontend/sqs/protocol
  test: TestBadQueriesAreRefused
- name: a parameter's name may have any depth
  file: internal/frontend/sqs/protocol/query_parameters.go
  old: " || strings.Count(name, \".\") >= maxNameParts"
  new: ""
  package: internal/frontend/sqs/protocol
  test: TestBadQueriesAreRefused
- name: a repeated parameter replaces the first
  file: internal/frontend/sqs/protocol/query_parameters.go
  old: "node.hasValue && node.value != value"
  new: "false"
  package: internal/frontend/sqs/protocol
  test: TestBadQueriesAreRefused
- name: two spellings of a list exceed its limit
  file: internal/frontend/sqs/protocol/query_decode.go
  old: "len(*list) == maxElements"
  new: "false"
  package: internal/frontend/sqs/protocol
  test: TestListsAndMapsAreBounded
- name: two spellings of a map exceed its limit
  file: internal/frontend/sqs/protocol/query_decode.go
  old: "len(*entries) == maxElements"
  new: "false"
  package: internal/frontend/sqs/protocol
  test: TestListsAndMapsAreBounded
- name: indexes are ordered as text
  file: internal/frontend/sqs/protocol/query_decode.go
  old: "cmp.Compare(len(a.part), len(b.part)), "
  new: ""
  package: internal/frontend/sqs/protocol
  test: TestEverySpellingOfListsAndMaps
- name: a repeated attribute replaces the first
  file: internal/frontend/sqs/protocol/decode.go
  old: "[name]; repeated {"
  new: "[name]; repeated && false {"
  package: internal/frontend/sqs/protocol
  test: TestBadQueriesAreRefused
- name: XML loses carriage returns
  file: internal/frontend/sqs/protocol/xml_encode.go
  old: "return \"&#xD;\""
  new: "return \"\""
  package: internal/frontend/sqs/protocol
  test: TestTextSurvivesXML
- name: XML holds forbidden characters
  file: internal/frontend/sqs/protocol/xml_encode.go
  old: "r < ' ' || r >= utf8.RuneError && r <= 0xffff"
  new: "false"
  package: internal/frontend/sqs/protocol
  test: TestXMLErrorsHoldNoForbiddenCharacters
- name: any host is allowed
  file: internal/frontend/sqs/request.go
  old: "case !s.config.Hosts.Allows(r.Host):"
  new: "case false:"
  package: internal/frontend/sqs
  test: TestWebPagesNeedAnAllowedOrigin
- name: any page may post
  file: internal/frontend/sqs/request.go
  old: "browser.IsCrossOrigin(r) || "
  new: ""
  package: internal/frontend/sqs
  test: TestWebPagesNeedAnAllowedOrigin
- name: a link may carry out an action
  file: internal/frontend/sqs/request.go
  old: "r.Header[\"Sec-Fetch-Site\"] != nil || "
  new: ""
  package: internal/frontend/sqs
  test: TestWebPagesNeedAnAllowedOrigin
- name: an image over plain HTTP may carry out an action
  file: internal/frontend/sqs/request.go
  old: " || strings.HasPrefix(r.UserAgent(), \"Mozilla/\")"
  new: ""
  package: internal/frontend/sqs
  test: TestWebPagesNeedAnAllowedOrigin
- name: requests are not authenticated
  file: internal/frontend/sqs/request.go
  old: "; authenticate != nil {"
  new: "; false {"
  package: internal/frontend/sqs
  test: TestAuthenticationPrecedesDecoding
- name: a body may announce any size
  file: internal/frontend/sqs/request.go
  old: "length > protocol.MaxRequestBytes"
  new: "false"
  package: internal/frontend/sqs
  test: TestRequestSizesAreBounded
- name: a chunked body may exceed the limit
  file: internal/frontend/sqs/request.go
  old: "length = protocol.MaxRequestBytes"
  new: "length = 2 * protocol.MaxRequestBytes"
  package: internal/frontend/sqs
  test: TestRequestSizesAreBounded
- name: headers may exceed the limit
  file: internal/frontend/sqs/server.go
  old: "  maxHeaderBytes,"
  new: "  0,"
  package: internal/frontend/sqs
  test: TestRequestSizesAreBounded
- name: bodies ignore the budget
  file: internal/frontend/sqs/request.go
  old: "x.reserve(charged(size)) != nil {"
  new: "x.reserve(charged(size)) != nil && false {"
  package: internal/frontend/sqs
  test: TestLargeRequestsShareTheBudget
- name: responses ignore the budget
  file: internal/frontend/sqs/response.go
  old: "!memory.TryResize(charged(buffer.Len()))"
  new: "false"
  package: internal/frontend/sqs
  test: TestAResponseBeyondTheBudgetIsRefused
- name: headers may take any time
  file: internal/frontend/sqs/server.go
  old: "limits.headerTimeout,"
  new: "0,"
  package: internal/frontend/sqs
  test: TestSlowAndIdleConnectionsAreClosed
- name: a body may take any time
  file: internal/frontend/sqs/request.go
  old: "if r.ContentLength != 0 {"
  new: "if false {"
  package: internal/frontend/sqs
  test: TestSlowAndIdleConnectionsAreClosed
- name: idle connections stay open
  file: internal/frontend/sqs/server.go
  old: "limits.idleTimeout,"
  new: "0,"
  package: internal/frontend/sqs
  test: TestSlowAndIdleConnectionsAreClosed
- name: a response may take any time
  file: internal/frontend/sqs/response.go
  old: "time.Now().Add(x.server.limits.writeTimeout)"
  new: "time.Time{}"
  package: internal/frontend/sqs
  test: TestDoneReportsAClientThatDoesNotRead
- name: connections are unbounded
  file: internal/frontend/sqs/server.go
  old: "_ = conn.Close()"
  new: "_ = conn"
  package: internal/frontend/sqs
  test: TestConnectionsAreBounded
- name: a client that has gone receives messages
  file: internal/frontend/sqs/response.go
  old: "x.done != nil && x.r.Context().Err() != nil"
  new: "false"
  package: internal/frontend/sqs
  test: TestDoneReportsAClientThatHasGone
- name: a buffered response counts as written
  file: internal/frontend/sqs/response.go
  old: "err = controller.Flush()"
  new: "_ = controller"
  package: internal/frontend/sqs
  test: TestDoneReportsAFailedFlush
- name: a refused response keeps its messages
  file: internal/frontend/sqs/response.go
  old: "x.settle(false)"
  new: "_ = x"
  package: internal/frontend/sqs
  test: TestAResponseBeyondTheBudgetIsRefused
- name: a draining server admits requests
  file: internal/frontend/sqs/server.go
  old: "if s.draining {"
  new: "if false {"
  package: internal/frontend/sqs
  test: TestDrainRefusesNewRequestsDuringItsGrace
- name: a draining server keeps its long polls
  file: internal/frontend/sqs/server.go
  old: "time.AfterFunc(s.limits.drainGrace,"
  new: "time.AfterFunc(time.Hour,"
  package: internal/frontend/sqs
  test: TestDrainEndsLongPollsAndFinishesOtherRequests
- name: uploads spend the budget of responses
  file: internal/frontend/sqs/response.go
  old: "x.server.responseBudget.NewHold()"
  new: "x.server.budget.NewHold()"
  package: internal/frontend/sqs
  test: TestSlowUploadsDoNotStopLargeResponses
- name: uploads without credentials spend the budget
  file: internal/frontend/sqs/request.go
  old: "check != nil && length >= allowance"
  new: "false"
  package: internal/frontend/sqs
  test: TestUploadsWithoutCredentialsUseNoBudget
- name: a host may have any length
  file: internal/frontend/sqs/request.go
  old: "len(r.Host) > maxHostBytes"
  new: "false"
  package: internal/frontend/sqs
  test: TestTheHostIsBounded
- name: shutdown waits for slow uploads
  file: internal/frontend/sqs/request.go
  old: "_ = controller.SetReadDeadline(time.Now())"
  new: ""
  package: internal/frontend/sqs
  test: TestSlowUploadsDoNotDelayShutdown
