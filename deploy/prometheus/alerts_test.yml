# Run by `promtool test rules`. The first test is a cluster that is well and is restarted broker by broker: nothing may fire.
# Then each alert has a test of its name, in which it fires. TestAlertRules refuses an alert without one, and a rule that reads
# something which the well cluster does not have.
rule_files: [alerts.yml]
evaluation_interval: 30s

tests:
  - name: a cluster that is well
    interval: 10s
    input_series:
      - series: 'waggle_queue_stored_bytes{job="waggle", instance="a", tenant="t", queue="orders"}'
        values: '700x400'
      - series: 'waggle_object_read_failures_total{job="waggle", instance="a", reason="object_damaged"}'
        values: '0x400'
      - series: 'waggle_object_read_failures_total{job="waggle", instance="a", reason="object_store_unavailable"}'
        values: '0x400'
      - series: 'waggle_object_upload_failures_total{job="waggle", instance="a"}'
        values: '0x400'
      - series: 'waggle_tiering_lag_seconds{job="waggle", instance="a"}'
        values: '0x400'
      - series: 'waggle_object_deletion_stopped{job="waggle", instance="a"}'
        values: '0x400'
      - series: 'waggle_direct_fallback{job="waggle", instance="a"}'
        values: '0x400'
      - series: 'waggle_queue_max_bytes{job="waggle", instance="a", tenant="t", queue="orders", when_full="reject"}'
        values: '1000x400'
      - series: 'waggle_queue_unbounded{job="waggle", instance="a", tenant="t", queue="logs"}'
        values: '1x400'
      - series: 'waggle_queue_dropped_messages_total{job="waggle", instance="a"}'
        values: '0x400'
      # Three brokers for two hours. They are restarted one by one after 20 minutes; b leads before, a after.
      - series: 'up{job="waggle", instance="a"}'
        values: '1x119 0x1 1x597'
      - series: 'process_start_time_seconds{job="waggle", instance="a"}'
        values: '-100x119 _x2 1220x597'
      - series: 'waggle_outbox_oldest_seconds{job="waggle", instance="a", kind="outbox", name="waggle"}'
        values: '0x720'
      - series: 'waggle_outbox_failed_rows{job="waggle", instance="a", kind="outbox", name="waggle"}'
        values: '0x720'
      - series: 'waggle_timer_events_total{job="waggle", instance="a", event="dead"}'
        values: '0x200'
      - series: 'waggle_connector_failing{job="waggle", instance="a", kind="outbox", name="waggle"}'
        values: '0x720'
      - series: 'waggle_database_clock_step_seconds{job="waggle", instance="a"}'
        values: '0x720'
      - series: 'waggle_spool_pending_messages{job="waggle", instance="a"}'
        values: '0x720'
      - series: 'waggle_spool_bytes{job="waggle", instance="a"}'
        values: '0x720'
      - series: 'waggle_spool_limit_bytes{job="waggle", instance="a"}'
        values: '100x720'
      - series: 'waggle_spool_kept_files{job="waggle", instance="a"}'
        values: '0x720'
      - series: 'process_open_fds{job="waggle", instance="a"}'
        values: '40x119 _x2 40x597'
      - series: 'process_max_fds{job="waggle", instance="a"}'
        values: '1024x119 _x2 1024x597'
      - series: 'waggle_build_info{job="waggle", instance="a", version="0.2.0"}'
        values: '1x119 _x601'
      - series: 'waggle_build_info{job="waggle", instance="a", version="0.3.0"}'
        values: '_x121 1x597'
      - series: 'waggle_http_requests_total{job="waggle", instance="a", route="/api/v1/push", code="201"}'
        values: '0+1000x119 _x2 0+1000x597'
      - series: 'waggle_http_requests_total{job="waggle", instance="a", route="/api/v1/push", code="500"}'
        values: '0+1x119 _x2 0+1x597'
      - series: 'waggle_http_requests_total{job="waggle", instance="a", route="/health/ready", code="503"}'
        values: '0+100x119 _x2 0+100x597'
      - series: 'waggle_broker_flushes_total{job="waggle", instance="a", result="failed"}'
        values: '0x119 _x2 0x327 1x269'
      - series: 'waggle_pg_pool_acquire_seconds_total{job="waggle", instance="a", pool="general"}'
        values: '0+1x119 _x2 0+1x597'
      - series: 'waggle_broker_dedup_windows_evicted_total{job="waggle", instance="a"}'
        values: '3x240'
      - series: 'waggle_pg_pool_acquires_given_up_total{job="waggle", instance="a", pool="general"}'
        values: '0x119 _x2 0x597'
      - series: 'waggle_admin_lag_failures_total{job="waggle", instance="a"}'
        values: '0x119 _x2 0x597'
      - series: 'waggle_admin_lag_seconds{job="waggle", instance="a", tenant="t", queue="orders", group="billing"}'
        values: '0x119 _x2 0+10x30 200x566'
      # The worker of one task restarts, one task is paused, and one has neither a worker nor jobs.
      - series: 'waggle_task_queued_jobs{job="waggle", instance="a", tenant="t", app="shop", task="mail"}'
        values: '9x720'
      - series: 'waggle_task_workers{job="waggle", instance="a", tenant="t", app="shop", task="mail"}'
        values: '1x119 0x12 1x588'
      - series: 'waggle_task_paused{job="waggle", instance="a", tenant="t", app="shop", task="mail"}'
        values: '0x720'
      - series: 'waggle_task_queued_jobs{job="waggle", instance="a", tenant="t", app="shop", task="paused"}'
        values: '9x720'
      - series: 'waggle_task_workers{job="waggle", instance="a", tenant="t", app="shop", task="paused"}'
        values: '0x720'
      - series: 'waggle_task_paused{job="waggle", instance="a", tenant="t", app="shop", task="paused"}'
        values: '1x720'
      - series: 'waggle_task_queued_jobs{job="waggle", instance="a", tenant="t", app="shop", task="unused"}'
        values: '0x720'
      - series: 'waggle_task_workers{job="waggle", instance="a", tenant="t", app="shop", task="unused"}'
        values: '0x720'
      - series: 'waggle_task_paused{job="waggle", instance="a", tenant="t", app="shop", task="unused"}'
        values: '0x720'
      # The sum of the tasks beyond the limit on series has no app.
      - series: 'waggle_task_queued_jobs{job="waggle", instance="a", task="other"}'
        values: '9x720'
      - series: 'waggle_task_workers{job="waggle", instance="a", task="other"}'
        values: '0x720'
      - series: 'waggle_task_paused{job="waggle", instance="a", task="other"}'
        values: '0x720'
      # One job of this group snoozes all the time.
      - series: 'waggle_admin_lag_seconds{job="waggle", instance="a", tenant="t", queue="shop.low", group="tasks"}'
        values: '0+10x720'
      - series: 'waggle_admin_lag_due_seconds{job="waggle", instance="a", tenant="t", queue="shop.low", group="tasks"}'
        values: '0x720'
      - series: 'waggle_admin_lag_age_seconds{job="waggle", instance="a"}'
        values: '30x119 _x2 30x597'
      - series: 'waggle_broker_dead_letters_total{job="waggle", instance="a"}'
        values: '0x119 _x2 0x597'
      - series: 'waggle_leader_is_leader{job="waggle", instance="a"}'
        values: '0x119 _x2 0x4 1x592'
      - series: 'waggle_leader_transitions_total{job="waggle", instance="a", reason="won"}'
        values: '0x119 _x2 0x4 1x592'
      - series: 'waggle_leader_campaigns_total{job="waggle", instance="a", outcome="stranger"}'
        values: '0x119 _x2 2x597'
      - series: 'waggle_leader_campaigns_total{job="waggle", instance="a", outcome="unfit"}'
        values: '0x119 _x2 0x597'
      - series: 'waggle_leader_fenced_total{job="waggle", instance="a"}'
        values: '0x119 _x2 0x597'
      - series: 'waggle_leader_job_errors_total{job="waggle", instance="a", exported_job="partitions"}'
        values: '_x128 0x200 1x390'
      - series: 'waggle_leader_job_runs_total{job="waggle", instance="a", exported_job="partitions"}'
        values: '_x128 1+1x590'
      - series: 'waggle_leader_job_last_success_timestamp_seconds{job="waggle", instance="a", exported_job="partitions"}'
        values: '_x128 0x100 2280x490'
      - series: 'waggle_mesh_unheard{job="waggle", instance="a"}'
        values: '0x119 _x2 2 0x596'
      - series: 'waggle_mesh_undecryptable_total{job="waggle", instance="a"}'
        values: '0x119 _x2 0x597'
      - series: 'waggle_mesh_wrong_label_total{job="waggle", instance="a"}'
        values: '0x119 _x2 0x597'
      - series: 'waggle_mesh_beacon_seconds_bucket{job="waggle", instance="a", le="0.004"}'
        values: '0+9x119 _x2 0+9x597'
      - series: 'waggle_mesh_beacon_seconds_bucket{job="waggle", instance="a", le="0.128"}'
        values: '0+10x119 _x2 0+10x597'
      - series: 'waggle_mesh_beacon_seconds_bucket{job="waggle", instance="a", le="+Inf"}'
        values: '0+10x119 _x2 0+10x597'
      - series: 'up{job="waggle", instance="b"}'
        values: '1x125 0x1 1x591'
      - series: 'process_start_time_seconds{job="waggle", instance="b"}'
        values: '-100x125 _x2 1280x591'
      - series: 'process_open_fds{job="waggle", instance="b"}'
        values: '40x125 _x2 40x591'
      - series: 'process_max_fds{job="waggle", instance="b"}'
        values: '1024x125 _x2 1024x591'
      - series: 'waggle_build_info{job="waggle", instance="b", version="0.2.0"}'
        values: '1x125 _x595'
      - series: 'waggle_build_info{job="waggle", instance="b", version="0.3.0"}'
        values: '_x127 1x591'
      - series: 'waggle_http_requests_total{job="waggle", instance="b", route="/api/v1/push", code="201"}'
        values: '0+1000x125 _x2 0+1000x591'
      - series: 'waggle_http_requests_total{job="waggle", instance="b", route="/api/v1/push", code="500"}'
        values: '0+1x125 _x2 0+1x591'
      - series: 'waggle_http_requests_total{job="waggle", instance="b", route="/health/ready", code="503"}'
        values: '0+100x125 _x2 0+100x591'
      - series: 'waggle_broker_flushes_total{job="waggle", instance="b", result="failed"}'
        values: '0x125 _x2 0x321 1x269'
      - series: 'waggle_pg_pool_acquire_seconds_total{job="waggle", instance="b", pool="general"}'
        values: '0+1x125 _x2 0+1x591'
      - series: 'waggle_broker_dedup_windows_evicted_total{job="waggle", instance="b"}'
        values: '3x240'
      - series: 'waggle_pg_pool_acquires_given_up_total{job="waggle", instance="b", pool="general"}'
        values: '0x125 _x2 0x591'
      - series: 'waggle_admin_lag_failures_total{job="waggle", instance="b"}'
        values: '0x125 _x2 0x591'
      - series: 'waggle_admin_lag_seconds{job="waggle", instance="b", tenant="t", queue="orders", group="billing"}'
        values: '0x125 _x2 0+10x30 200x560'
      - series: 'waggle_admin_lag_age_seconds{job="waggle", instance="b"}'
        values: '30x125 _x2 30x591'
      - series: 'waggle_broker_dead_letters_total{job="waggle", instance="b"}'
        values: '0x125 _x2 0x591'
      - series: 'waggle_leader_is_leader{job="waggle", instance="b"}'
        values: '1x125 _x2 0x591'
      - series: 'waggle_leader_transitions_total{job="waggle", instance="b", reason="won"}'
        values: '1x125 _x2 0x591'
      - series: 'waggle_leader_campaigns_total{job="waggle", instance="b", outcome="stranger"}'
        values: '0x125 _x2 2x591'
      - series: 'waggle_leader_campaigns_total{job="waggle", instance="b", outcome="unfit"}'
        values: '0x125 _x2 0x591'
      - series: 'waggle_leader_fenced_total{job="waggle", instance="b"}'
        values: '0x125 _x2 0x591'
      - series: 'waggle_mesh_unheard{job="waggle", instance="b"}'
        values: '0x125 _x2 2 0x590'
      - series: 'waggle_mesh_undecryptable_total{job="waggle", instance="b"}'
        values: '0x125 _x2 0x591'
      - series: 'waggle_mesh_wrong_label_total{job="waggle", instance="b"}'
        values: '0x125 _x2 0x591'
      - series: 'waggle_mesh_beacon_seconds_bucket{job="waggle", instance="b", le="0.004"}'
        values: '0+9x125 _x2 0+9x591'
      - series: 'waggle_mesh_beacon_seconds_bucket{job="waggle", instance="b", le="0.128"}'
        values: '0+10x125 _x2 0+10x591'
      - series: 'waggle_mesh_beacon_seconds_bucket{job="waggle", instance="b", le="+Inf"}'
        values: '0+10x125 _x2 0+10x591'
      - series: 'up{job="waggle", instance="c"}'
        values: '1x131 0x1 1x585'
      - series: 'process_start_time_seconds{job="waggle", instance="c"}'
        values: '-100x131 _x2 1340x585'
      - series: 'process_open_fds{job="waggle", instance="c"}'
        values: '40x131 _x2 40x585'
      - series: 'process_max_fds{job="waggle", instance="c"}'
        values: '1024x131 _x2 1024x585'
      - series: 'waggle_build_info{job="waggle", instance="c", version="0.2.0"}'
        values: '1x131 _x589'
      - series: 'waggle_build_info{job="waggle", instance="c", version="0.3.0"}'
        values: '_x133 1x585'
      - series: 'waggle_http_requests_total{job="waggle", instance="c", route="/api/v1/push", code="201"}'
        values: '0+1000x131 _x2 0+1000x585'
      - series: 'waggle_http_requests_total{job="waggle", instance="c", route="/api/v1/push", code="500"}'
        values: '0+1x131 _x2 0+1x585'
      - series: 'waggle_http_requests_total{job="waggle", instance="c", route="/health/ready", code="503"}'
        values: '0+100x131 _x2 0+100x585'
      - series: 'waggle_broker_flushes_total{job="waggle", instance="c", result="failed"}'
        values: '0x131 _x2 0x315 1x269'
      - series: 'waggle_pg_pool_acquire_seconds_total{job="waggle", instance="c", pool="general"}'
        values: '0+1x131 _x2 0+1x585'
      - series: 'waggle_broker_dedup_windows_evicted_total{job="waggle", instance="c"}'
        values: '3x240'
      - series: 'waggle_pg_pool_acquires_given_up_total{job="waggle", instance="c", pool="general"}'
        values: '0x131 _x2 0x585'
      - series: 'waggle_admin_lag_failures_total{job="waggle", instance="c"}'
        values: '0x131 _x2 0x585'
      - series: 'waggle_admin_lag_seconds{job="waggle", instance="c", tenant="t", queue="orders", group="billing"}'
        values: '0x131 _x2 0+10x30 200x554'
      - series: 'waggle_admin_lag_age_seconds{job="waggle", instance="c"}'
        values: '30x131 _x2 30x585'
      - series: 'waggle_broker_dead_letters_total{job="waggle", instance="c"}'
        values: '0x131 _x2 0x585'
      - series: 'waggle_leader_is_leader{job="waggle", instance="c"}'
        values: '0x131 _x2 0x585'
      - series: 'waggle_leader_transitions_total{job="waggle", instance="c", reason="won"}'
        values: '0x131 _x2 0x585'
      - series: 'waggle_leader_campaigns_total{job="waggle", instance="c", outcome="stranger"}'
        values: '0x131 _x2 2x585'
      - series: 'waggle_leader_campaigns_total{job="waggle", instance="c", outcome="unfit"}'
        values: '0x131 _x2 0x585'
      - series: 'waggle_leader_fenced_total{job="waggle", instance="c"}'
        values: '0x131 _x2 0x585'
      - series: 'waggle_mesh_unheard{job="waggle", instance="c"}'
        values: '0x131 _x2 2 0x584'
      - series: 'waggle_mesh_undecryptable_total{job="waggle", instance="c"}'
        values: '0x131 _x2 0x585'
      - series: 'waggle_mesh_wrong_label_total{job="waggle", instance="c"}'
        values: '0x131 _x2 0x585'
      - series: 'waggle_mesh_beacon_seconds_bucket{job="waggle", instance="c", le="0.004"}'
        values: '0+9x131 _x2 0+9x585'
      - series: 'waggle_mesh_beacon_seconds_bucket{job="waggle", instance="c", le="0.128"}'
        values: '0+10x131 _x2 0+10x585'
      - series: 'waggle_mesh_beacon_seconds_bucket{job="waggle", instance="c", le="+Inf"}'
        values: '0+10x131 _x2 0+10x585'
    promql_expr_test:
      - expr: sum by (alertname) (count_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 2h
        exp_samples: []

  - name: WaggleNoBroker
    interval: 10s
    input_series:
      - series: 'up{job="waggle", instance="a"}'
        values: '1x11 0x60'
      - series: 'up{job="waggle", instance="b"}'
        values: '1x5 0x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleNoBroker", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="WaggleNoBroker", alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="WaggleNoBroker"}', value: 1}]
    alert_rule_test:
      # Prometheus knows no broker any more: the alert has no label job.
      - alertname: WaggleNoBroker
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: No broker in waggle is responding.
              description: All pushes and pops fail. Check a broker's last log entry and exit code (3 is an incompatible schema, 5 is a database failure).
              runbook: docs/operate/troubleshooting.md#a-broker-exits-or-does-not-start

  - name: WaggleBrokerDown
    interval: 10s
    input_series:
      - series: 'up{job="waggle", instance="a"}'
        values: '1x60'
      - series: 'up{job="waggle", instance="b"}'
        values: '0x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleBrokerDown", alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="WaggleBrokerDown", alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{alertname="WaggleBrokerDown"}', value: 1}]

  - name: WaggleBrokerRestarts
    interval: 10s
    input_series:
      - series: 'process_start_time_seconds{job="waggle", instance="a"}'
        values: '1x5 60x5 120x5 180x5'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleBrokerRestarts", alertstate="firing"})
        eval_time: 1m30s
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="WaggleBrokerRestarts", alertstate="firing"})
        eval_time: 3m30s
        exp_samples: [{labels: '{alertname="WaggleBrokerRestarts"}', value: 1}]

  - name: WaggleMixedVersions
    interval: 1m
    input_series:
      - series: 'waggle_build_info{job="waggle", instance="a", version="0.2.0"}'
        values: '1x1500'
      - series: 'waggle_build_info{job="waggle", instance="b", version="0.3.0"}'
        values: '1x1500'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleMixedVersions", alertstate="firing"})
        eval_time: 23h
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="WaggleMixedVersions", alertstate="firing"})
        eval_time: 24h30m
        exp_samples: [{labels: '{alertname="WaggleMixedVersions"}', value: 1}]

  - name: WaggleFilesRunOut
    interval: 10s
    input_series:
      - series: 'process_open_fds{job="waggle", instance="a"}'
        values: '900x60'
      - series: 'process_max_fds{job="waggle", instance="a"}'
        values: '1024x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleFilesRunOut", alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{alertname="WaggleFilesRunOut"}', value: 1}]

  - name: WaggleRequestsFail
    interval: 10s
    input_series:
      - series: 'waggle_http_requests_total{job="waggle", instance="a", route="/api/v1/push", code="201"}'
        values: '0+98x90'
      - series: 'waggle_http_requests_total{job="waggle", instance="a", route="/api/v1/push", code="500"}'
        values: '0+2x90'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleRequestsFail", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="WaggleRequestsFail"}', value: 1}]

  - name: WaggleFlushesFail
    interval: 10s
    input_series:
      - series: 'waggle_broker_flushes_total{job="waggle", instance="a", result="failed"}'
        values: '0x6 1+1x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleFlushesFail", alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="WaggleFlushesFail", alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{alertname="WaggleFlushesFail"}', value: 1}]

  - name: WagglePoolExhausted
    interval: 10s
    input_series:
      - series: 'waggle_pg_pool_acquire_seconds_total{job="waggle", instance="a", pool="general"}'
        values: '0+20x90'
      # Every connection hangs: nobody gets one, so that no time is counted.
      - series: 'waggle_pg_pool_acquires_given_up_total{job="waggle", instance="b", pool="general"}'
        values: '0+5x90'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WagglePoolExhausted", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="WagglePoolExhausted"}', value: 2}]

  - name: WaggleDedupMemoryShort
    interval: 10s
    input_series:
      - series: 'waggle_broker_dedup_windows_evicted_total{job="waggle", instance="a"}'
        values: '0+1x200'
      - series: 'waggle_broker_dedup_windows_evicted_total{job="waggle", instance="b"}'
        values: '7+0x200'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleDedupMemoryShort", alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{alertname="WaggleDedupMemoryShort"}', value: 1}]

  - name: WaggleGroupStandsStill
    interval: 10s
    input_series:
      - series: 'waggle_admin_lag_seconds{job="waggle", instance="a", tenant="t", queue="orders", group="billing"}'
        values: '0+10x120'
      - series: 'waggle_admin_lag_due_seconds{job="waggle", instance="b", tenant="t", queue="shop.low", group="tasks"}'
        values: '0+10x120'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleGroupStandsStill", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="WaggleGroupStandsStill", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{alertname="WaggleGroupStandsStill"}', value: 2}]

  - name: WaggleGroupFallsBehind
    interval: 10s
    input_series:
      - series: 'waggle_admin_lag_seconds{job="waggle", instance="a", tenant="t", queue="orders", group="billing"}'
        values: '0+10x360'
      - series: 'waggle_admin_lag_due_seconds{job="waggle", instance="a", tenant="t", queue="orders", group="billing"}'
        values: '0+5x360'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleGroupFallsBehind", alertstate="firing"})
        eval_time: 15m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="WaggleGroupFallsBehind", alertstate="firing"})
        eval_time: 40m
        exp_samples: [{labels: '{alertname="WaggleGroupFallsBehind"}', value: 1}]

  - name: WaggleTaskWithoutWorker
    interval: 10s
    input_series:
      - series: 'waggle_task_queued_jobs{job="waggle", instance="a", tenant="t", app="shop", task="mail"}'
        values: '9x60'
      - series: 'waggle_task_workers{job="waggle", instance="a", tenant="t", app="shop", task="mail"}'
        values: '0x60'
      - series: 'waggle_task_paused{job="waggle", instance="a", tenant="t", app="shop", task="mail"}'
        values: '0x60'
    promql_expr_test:
      - expr: count by (alertname, app, task) (ALERTS{alertname="WaggleTaskWithoutWorker", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname, app, task) (ALERTS{alertname="WaggleTaskWithoutWorker", alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{alertname="WaggleTaskWithoutWorker", app="shop", task="mail"}', value: 1}]

  - name: WaggleLagUnknown
    interval: 10s
    input_series:
      - series: 'waggle_admin_lag_age_seconds{job="waggle", instance="a"}'
        values: '0+10x90'
      # No pass has succeeded since this one has started, so that there are no figures whose age could be told.
      - series: 'waggle_admin_lag_failures_total{job="waggle-new", instance="b"}'
        values: '0x24 0+1x66'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleLagUnknown", alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="WaggleLagUnknown", alertstate="firing"})
        eval_time: 12m
        exp_samples: [{labels: '{alertname="WaggleLagUnknown"}', value: 2}]

  - name: WaggleDeadLetters
    interval: 10s
    input_series:
      - series: 'waggle_broker_dead_letters_total{job="waggle", instance="a"}'
        values: '0x6 1x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleDeadLetters", alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{alertname="WaggleDeadLetters"}', value: 1}]

  - name: WaggleNoLeader
    interval: 10s
    input_series:
      - series: 'waggle_leader_is_leader{job="waggle", instance="a"}'
        values: '1x6 0x60'
      - series: 'waggle_leader_is_leader{job="waggle", instance="b"}'
        values: '0x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleNoLeader", alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="WaggleNoLeader", alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{alertname="WaggleNoLeader"}', value: 1}]

  - name: WaggleTwoLeaders
    interval: 10s
    input_series:
      - series: 'waggle_leader_is_leader{job="waggle", instance="a"}'
        values: '1x60'
      - series: 'waggle_leader_is_leader{job="waggle", instance="b"}'
        values: '0x6 1x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleTwoLeaders", alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="WaggleTwoLeaders", alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{alertname="WaggleTwoLeaders"}', value: 1}]

  - name: WaggleLeaderChanges
    interval: 1m
    input_series:
      - series: 'waggle_leader_transitions_total{job="waggle", instance="a", reason="won"}'
        values: '0+1x10'
      - series: 'waggle_leader_transitions_total{job="waggle", instance="b", reason="won"}'
        values: '0+1x10'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleLeaderChanges", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="WaggleLeaderChanges"}', value: 1}]

  - name: WaggleLeaderLockTaken
    interval: 10s
    input_series:
      - series: 'waggle_leader_campaigns_total{job="waggle", instance="a", outcome="stranger"}'
        values: '0+10x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleLeaderLockTaken", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="WaggleLeaderLockTaken"}', value: 1}]

  - name: WaggleCannotLead
    interval: 10s
    input_series:
      - series: 'waggle_leader_campaigns_total{job="waggle", instance="a", outcome="unfit"}'
        values: '0x2 1x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleCannotLead", alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{alertname="WaggleCannotLead"}', value: 1}]

  - name: WaggleLeaderFenced
    interval: 10s
    input_series:
      - series: 'waggle_leader_fenced_total{job="waggle", instance="a"}'
        values: '0x6 1x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleLeaderFenced", alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{alertname="WaggleLeaderFenced"}', value: 1}]

  - name: WaggleJobFails
    interval: 10s
    input_series:
      - series: 'waggle_leader_job_errors_total{job="waggle", instance="a", exported_job="retention"}'
        values: '0+1x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleJobFails", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="WaggleJobFails"}', value: 1}]

  - name: WaggleJobNeverSucceeds
    interval: 5m
    input_series:
      - series: 'waggle_leader_job_errors_total{job="waggle", instance="a", exported_job="dead_letters"}'
        values: '0+1x50'
      - series: 'waggle_leader_job_runs_total{job="waggle", instance="a", exported_job="dead_letters"}'
        values: '0+1x50'
      - series: 'waggle_leader_job_errors_total{job="waggle", instance="a", exported_job="traces"}'
        values: '0+1x50'
      - series: 'waggle_leader_job_runs_total{job="waggle", instance="a", exported_job="traces"}'
        values: '0+2x50'
    promql_expr_test:
      - expr: count by (exported_job) (ALERTS{alertname="WaggleJobNeverSucceeds", alertstate="firing"})
        eval_time: 3h
        exp_samples: [{labels: '{exported_job="dead_letters"}', value: 1}]

  - name: WaggleJobStale
    interval: 1m
    input_series:
      - series: 'waggle_leader_job_last_success_timestamp_seconds{job="waggle", instance="a", exported_job="retention"}'
        values: '600x200'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleJobStale", alertstate="firing"})
        eval_time: 2h
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="WaggleJobStale", alertstate="firing"})
        eval_time: 2h20m
        exp_samples: [{labels: '{alertname="WaggleJobStale"}', value: 1}]

  - name: WaggleMeshSplit
    interval: 10s
    input_series:
      - series: 'waggle_mesh_unheard{job="waggle", instance="a"}'
        values: '1x60'
      - series: 'waggle_mesh_unheard{job="waggle", instance="b"}'
        values: '1x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleMeshSplit", alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{alertname="WaggleMeshSplit"}', value: 1}]

  - name: WaggleMeshUnheard
    interval: 10s
    input_series:
      - series: 'waggle_mesh_unheard{job="waggle", instance="a"}'
        values: '0x60'
      - series: 'waggle_mesh_unheard{job="waggle", instance="b"}'
        values: '1x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleMeshUnheard", alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="WaggleMeshUnheard", alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{alertname="WaggleMeshUnheard"}', value: 1}]

  - name: WaggleMeshStrangers
    interval: 10s
    input_series:
      - series: 'waggle_mesh_undecryptable_total{job="waggle", instance="a"}'
        values: '0+1x200'
      - series: 'waggle_mesh_wrong_label_total{job="waggle", instance="a"}'
        values: '0x200'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleMeshStrangers", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{alertname="WaggleMeshStrangers"}', value: 1}]

  - name: WaggleMeshSlow
    interval: 10s
    input_series:
      - series: 'waggle_mesh_beacon_seconds_bucket{job="waggle", instance="a", le="0.128"}'
        values: '0+1x200'
      - series: 'waggle_mesh_beacon_seconds_bucket{job="waggle", instance="a", le="0.256"}'
        values: '0+10x200'
      - series: 'waggle_mesh_beacon_seconds_bucket{job="waggle", instance="a", le="+Inf"}'
        values: '0+10x200'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleMeshSlow", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{alertname="WaggleMeshSlow"}', value: 1}]

  - name: WaggleSpoolPending
    interval: 10s
    input_series:
      - series: 'waggle_spool_pending_messages{job="waggle", instance="a"}'
        values: '5x200'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleSpoolPending", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="WaggleSpoolPending"}', value: 1}]

  - name: WaggleSpoolNearlyFull
    interval: 10s
    input_series:
      - series: 'waggle_spool_bytes{job="waggle", instance="a"}'
        values: '90x200'
      - series: 'waggle_spool_limit_bytes{job="waggle", instance="a"}'
        values: '100x200'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleSpoolNearlyFull", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="WaggleSpoolNearlyFull"}', value: 1}]

  - name: WaggleSpoolFilesKept
    interval: 10s
    input_series:
      - series: 'waggle_spool_kept_files{job="waggle", instance="a"}'
        values: '1x200'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleSpoolFilesKept", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="WaggleSpoolFilesKept"}', value: 1}]

  - name: WaggleOutboxDelayed
    interval: 10s
    input_series:
      - series: 'waggle_outbox_oldest_seconds{job="waggle", instance="a", kind="outbox", name="waggle"}'
        values: '61x200'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleOutboxDelayed", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="WaggleOutboxDelayed"}', value: 1}]

  - name: WaggleOutboxRowsFailed
    interval: 10s
    input_series:
      - series: 'waggle_outbox_failed_rows{job="waggle", instance="a", kind="outbox", name="waggle"}'
        values: '1x200'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleOutboxRowsFailed", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="WaggleOutboxRowsFailed"}', value: 1}]

  - name: WaggleConnectorFailing
    interval: 10s
    input_series:
      - series: 'waggle_connector_failing{job="waggle", instance="a", kind="outbox", name="waggle"}'
        values: '1x200'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleConnectorFailing", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="WaggleConnectorFailing"}', value: 1}]

  - name: WaggleTimersDead
    interval: 10s
    input_series:
      - series: 'waggle_timer_events_total{job="waggle", instance="a", event="dead"}'
        values: '0x30 1x100'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleTimersDead", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="WaggleTimersDead"}', value: 1}]

  - name: WaggleDatabaseClockStepped
    interval: 10s
    input_series:
      - series: 'waggle_database_clock_step_seconds{job="waggle", instance="a"}'
        values: '0x12 -28800x60'
      - series: 'waggle_database_clock_step_seconds{job="waggle", instance="b"}'
        values: '0x72'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleDatabaseClockStepped", alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="WaggleDatabaseClockStepped", alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="WaggleDatabaseClockStepped"}', value: 1}]

  - name: WaggleQueueNearlyFull
    interval: 1m
    input_series:
      - series: 'waggle_queue_stored_bytes{job="waggle", instance="a", tenant="t", queue="orders"}'
        values: '800x20'
      - series: 'waggle_queue_max_bytes{job="waggle", instance="a", tenant="t", queue="orders", when_full="reject"}'
        values: '1000x20'
      - series: 'waggle_queue_stored_bytes{job="waggle", instance="a", tenant="t", queue="logs"}'
        values: '1000x20'
      - series: 'waggle_queue_max_bytes{job="waggle", instance="a", tenant="t", queue="logs", when_full="dropOldest"}'
        values: '1000x20'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleQueueNearlyFull", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="WaggleQueueNearlyFull"}', value: 1}]

  - name: WaggleQueueOnlyGrows
    interval: 1m
    input_series:
      - series: 'waggle_queue_stored_bytes{job="waggle", instance="a", tenant="t", queue="orders"}'
        values: '0+50000000x80'
      - series: 'waggle_queue_stored_bytes{job="waggle", instance="a", tenant="t", queue="logs"}'
        values: '0+50000000x80'
      - series: 'waggle_queue_unbounded{job="waggle", instance="a", tenant="t", queue="logs"}'
        values: '1x80'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleQueueOnlyGrows", alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{alertname="WaggleQueueOnlyGrows"}', value: 1}]

  - name: WaggleMessagesDropped
    interval: 1m
    input_series:
      - series: 'waggle_queue_dropped_messages_total{job="waggle", instance="a"}'
        values: '0x3 5x10'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleMessagesDropped", alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{alertname="WaggleMessagesDropped"}', value: 1}]

  - name: WaggleObjectDamaged
    interval: 1m
    input_series:
      - series: 'waggle_object_read_failures_total{job="waggle", instance="a", reason="object_damaged"}'
        values: '0x3 1x10'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleObjectDamaged", alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{alertname="WaggleObjectDamaged"}', value: 1}]

  - name: WaggleObjectStoreUnavailable
    interval: 1m
    input_series:
      - series: 'waggle_object_read_failures_total{job="waggle", instance="a", reason="object_store_unavailable"}'
        values: '0+1x20'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleObjectStoreUnavailable", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="WaggleObjectStoreUnavailable"}', value: 1}]

  - name: WaggleObjectUploadsFailing
    interval: 1m
    input_series:
      - series: 'waggle_object_upload_failures_total{job="waggle", instance="a"}'
        values: '0+1x20'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleObjectUploadsFailing", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{alertname="WaggleObjectUploadsFailing"}', value: 1}]

  - name: WaggleDirectWritesFallingBack
    interval: 1m
    input_series:
      - series: 'waggle_direct_fallback{job="waggle", instance="flapping"}'
        values: '1 1 0 1 1 0 1 1'
      - series: 'waggle_direct_fallback{job="waggle", instance="recovered"}'
        values: '1 0x6'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleDirectWritesFallingBack", alertstate="firing"})
        eval_time: 7m
        exp_samples: [{labels: '{alertname="WaggleDirectWritesFallingBack"}', value: 1}]

  - name: WaggleTieringBehind
    interval: 1m
    input_series:
      - series: 'waggle_tiering_lag_seconds{job="waggle", instance="a"}'
        values: '1000x20'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleTieringBehind", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{alertname="WaggleTieringBehind"}', value: 1}]

  - name: WaggleObjectDeletionStopped
    interval: 1m
    input_series:
      - series: 'waggle_object_deletion_stopped{job="waggle", instance="a"}'
        values: '1x40'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="WaggleObjectDeletionStopped", alertstate="firing"})
        eval_time: 35m
        exp_samples: [{labels: '{alertname="WaggleObjectDeletionStopped"}', value: 1}]
