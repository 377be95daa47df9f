# Recording and alerting rules for Primacy's metrics, with one alert per cluster and condition. See README.md for their
# use. The unit tests are in *.test.yaml: promtool test rules *.test.yaml
#
# All rules aggregate by job and cluster. Several Primacy instances that monitor the same cluster in one job cause a single
# alert; clusters with the same name in different jobs are separate.
groups:
  # Recording rules are in the same group as the alerts that use them, because only the rules within a group are evaluated
  # in order.
  - name: primacy-clusters
    rules:
      # The clusters on which a Primacy reports. An instance that has just gone down may have seen more than the others,
      # so they count only ten minutes later. This comes first: see job_cluster_alertname:primacy_alerts:kept.
      - record: job_cluster:primacy_cluster_reported:group
        expr: |
          group by (job, cluster) (
            primacy_cluster_primaries
            unless on (job, instance, cluster) primacy_cluster_status{state=~"starting|unknown"}
          )
          unless on (job, cluster) (present_over_time(primacy_cluster_primaries[10m]) and on (job, instance) up == 0)

      - record: job_cluster_verdict:primacy_cluster_verdict:max
        expr: max by (job, cluster, verdict) (primacy_cluster_verdict)

      # 0 if no member is a primary. An absent series would not match any comparison.
      - record: job_cluster:primacy_cluster_primaries:max
        expr: max by (job, cluster) (primacy_cluster_primaries)

      - record: job_cluster:primacy_cluster_members_unseen:max
        expr: max by (job, cluster) (primacy_cluster_members_unseen)

      # The smaller of the two amounts written past the fork: the minimum data loss, whichever primary is kept.
      - record: job_cluster:primacy_cluster_diverged_bytes:min
        expr: min by (job, cluster) (max by (job, cluster, server) (primacy_cluster_diverged_bytes))

      # The count of the setup that Primacy replaces, corrected: per cluster, with each server counted once regardless of the
      # number of Primacy instances, and 0 if all reachable servers are standbys. Series of other exporters with the same
      # metric name are excluded.
      - record: job_cluster:pg_replication_primaries:count
        expr: |
          sum by (job, cluster) (
            min by (job, cluster, server) (
              pg_replication_is_replica and on (job, instance) primacy_build_info
            ) == bool 0
          )

      - record: job_cluster:primacy_lost_transactions:max
        expr: max by (job, cluster) (primacy_lost_transactions)

      # 0 unless a loss is certain.
      - record: job_cluster:primacy_certain_losses:max
        expr: max by (job, cluster) (primacy_losses - primacy_possible_losses or primacy_losses)

      - record: job_cluster:primacy_possible_losses:max
        expr: max by (job, cluster) (primacy_possible_losses)

      - record: job_cluster:primacy_cluster_protection_reduced:max
        expr: max by (job, cluster) (primacy_cluster_protection_reduced)

      # The targets at which Primacy has answered, for as long as Prometheus tries to scrape them.
      - record: job_instance:primacy_targets:group
        expr: |
          group by (job, instance) (primacy_build_info)
          or job_instance:primacy_targets:group and on (job, instance) up

      # The clusters of each instance. One that is down keeps those that it had.
      - record: job_instance_cluster:primacy_clusters:group
        expr: |
          group by (job, instance, cluster) (primacy_cluster_primaries)
          or job_instance_cluster:primacy_clusters:group and on (job, instance) up == 0

      # The jobs without a running Primacy. A pod that is down may not be a target at all, which counts for a day.
      - record: job:primacy_down:group
        expr: |
          group by (job) (job_instance:primacy_targets:group or present_over_time(primacy_build_info[1d]))
          unless on (job) primacy_build_info

      # The firing alerts whose end is not proven. Each alert continues with its series here, so that a missing series
      # never resolves it. The four parts are:
      # 1. Primacy's own alert is still open, as when a member does not respond or a split comes and goes.
      # 2. The same for the further alerts about a split.
      # 3. No Primacy reports on the cluster. If its instances have run without it for ten minutes, it was removed.
      #    A scrape may end between two rules, so the cluster has to be there both before and after the recordings above.
      # 4. The alert is about an instance of Primacy that cannot be scraped.
      - record: job_cluster_alertname:primacy_alerts:kept
        expr: |
          max without (alertstate, severity) (
            ALERTS{alertstate="firing"} and on (job, cluster, verdict) primacy_incident_firing
            or
            ALERTS{alertstate="firing",alertname=~"TwoOrMorePrimaries|PrimariesDiverged"}
            and on (job, cluster) primacy_incident_firing{verdict="multiple-primaries"}
            or
            (
              ALERTS{alertstate="firing",cluster!=""} and on (job) present_over_time(job:primacy_down:group[10m])
              or
              ALERTS{alertstate="firing"}
              and on (job, cluster) present_over_time(job_instance_cluster:primacy_clusters:group[10m])
            )
            unless on (job, cluster) (
              job_cluster:primacy_cluster_reported:group and on (job, cluster) primacy_cluster_primaries
              unless on (job, cluster) (present_over_time(primacy_cluster_primaries[10m]) and on (job, instance) up == 0)
            )
            or
            ALERTS{alertstate="firing",cluster=""} and on (job, instance) job_instance:primacy_targets:group
            unless on (job, instance) primacy_build_info
          )

      # Primacy confirms the verdict with a second probe, so no "for" is needed. The value is the number of primaries that
      # accept writes: 2 if Primacy is too old to report it, and -1 if it is unknown. A fence changes only the text, so that
      # it does not page again.
      - alert: MultiplePrimaries
        expr: |
          (job_cluster_verdict:primacy_cluster_verdict:max{verdict="multiple-primaries"} == 1)
          * on (job, cluster) group_left () max by (job, cluster) (primacy_split_writable_primaries)
          or on (job, cluster) 2 * (job_cluster_verdict:primacy_cluster_verdict:max{verdict="multiple-primaries"} == 1)
          unless on (job, cluster) primacy_cluster_status{state="unknown"}
          or on (job, cluster) -job_cluster_alertname:primacy_alerts:kept{alertname="MultiplePrimaries"}
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ if eq $value 1.0 }}The split of {{ $labels.cluster }} is contained.
            {{- else if lt $value 0.0 }}The split of {{ $labels.cluster }} is not known to be over.
            {{- else }}{{ $labels.cluster }} has more than one primary.{{ end }}
          description: >-
            {{ if ge $value 2.0 -}}
            {{ $value }} members of {{ $labels.cluster }} accept writes, and every further write increases the data loss.
            {{- else if eq $value 1.0 -}}
            Only one primary of {{ $labels.cluster }} accepts writes. No more writes are lost.
            {{- else if eq $value 0.0 -}}
            No primary of {{ $labels.cluster }} accepts writes.
            {{- else -}}
            Primacy or one of the primaries of {{ $labels.cluster }} does not respond, or the split has just ended.
            {{- end }}
            {{ range query (printf "min by (server) (primacy_instance_fenced{job=%q,cluster=%q}) == 1" $labels.job $labels.cluster) -}}
            {{ .Labels.server }} is fenced. {{ end -}}
            {{ range query (printf "max by (sub_kind, proven) (primacy_cluster_sub_kind{verdict='multiple-primaries',cluster=%q})" $labels.cluster) -}}
            Cause: {{ if ne .Labels.proven "true" }}perhaps {{ end }}{{ .Labels.sub_kind }}. {{ end -}}
            {{ range query (printf "sort_desc(max by (server) (primacy_branch_bytes{cluster=%q}))" $labels.cluster) -}}
            {{ .Labels.server }} has written {{ .Value | humanize1024 }}B past the fork. {{ end -}}
            Primacy shows which one to keep, if that can be determined.
          runbook_url: http://primacy:9432/docs/paged#multiple-primaries

      # The older primary can still be stopped without data loss.
      - alert: PrimariesOverlap
        expr: |
          job_cluster:primacy_cluster_diverged_bytes:min == 0
          and on (job, cluster) job_cluster_verdict:primacy_cluster_verdict:max{verdict="multiple-primaries"} == 1
          unless on (job, cluster) max by (job, cluster) (primacy_split_writable_primaries) < 2
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="PrimariesOverlap"}
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.cluster }} has two primaries, and the older one has no writes of its own yet.'
          description: >-
            Stop the older primary of {{ $labels.cluster }} now to avoid data loss. From its next commit on, data will
            be lost.
          runbook_url: http://primacy:9432/docs/paged#multiple-primaries

      # The value is -1 while the amount is unknown.
      - alert: PrimariesDiverged
        expr: |
          job_cluster:primacy_cluster_diverged_bytes:min > 0
          and on (job, cluster) job_cluster_verdict:primacy_cluster_verdict:max{verdict="multiple-primaries"} == 1
          or on (job, cluster) -job_cluster_alertname:primacy_alerts:kept{alertname="PrimariesDiverged"}
        labels:
          severity: warning
        annotations:
          summary: >-
            The primaries of {{ $labels.cluster }} have diverged
            {{- if gt $value 0.0 }}: at least {{ $value | humanize1024 }}B of WAL exist on one side only{{ end }}.
          description: >-
            Both primaries of {{ $labels.cluster }} have written past the fork. Back up the side that will be discarded
            before it is rewound or replaced.
          runbook_url: http://primacy:9432/docs/paged#multiple-primaries

      # The alert of the setup that Primacy replaces, on the same series. It takes five minutes and provides less detail.
      - alert: TwoOrMorePrimaries
        expr: |
          job_cluster:pg_replication_primaries:count >= 2
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="TwoOrMorePrimaries"}
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.cluster }} has had {{ if ge $value 2.0 }}{{ $value }}{{ else }}several{{ end }} primaries for five minutes.'
          description: >-
            {{ if ge $value 2.0 -}}
            {{ $value }} servers of {{ $labels.cluster }} report that they are not in recovery.
            {{- else -}}
            Primacy or one of the primaries of {{ $labels.cluster }} does not respond, or the split has just ended.
            {{- end }}
            {{ range query (printf "min by (server) (primacy_instance_fenced{job=%q,cluster=%q}) == 1" $labels.job $labels.cluster) -}}
            {{ .Labels.server }} is fenced, and accepts no writes. {{ end -}}
            If MultiplePrimaries is not firing as well, one of them belongs to another database system.
          runbook_url: http://primacy:9432/docs/paged#multiple-primaries

      # During a network partition, the isolated primary is unreachable, so any count of primaries returns to 1.
      - alert: IsolatedPrimarySuspected
        expr: |
          job_cluster_verdict:primacy_cluster_verdict:max{verdict="isolated-primary-suspected"} == 1
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="IsolatedPrimarySuspected"}
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: 'An old primary of {{ $labels.cluster }} is unreachable and may still accept writes.'
          description: >-
            {{ $labels.cluster }} has a new primary, but there is no evidence that the old one has stopped. It may
            still accept writes in its part of the network, or as soon as it resumes.
          runbook_url: http://primacy:9432/docs/paged#isolated-primary-suspected

      - alert: ForeignPrimary
        expr: |
          job_cluster_verdict:primacy_cluster_verdict:max{verdict="foreign-primary"} == 1
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="ForeignPrimary"}
        labels:
          severity: critical
        annotations:
          summary: 'A primary of another database system responds for {{ $labels.cluster }}.'
          description: >-
            The address of a member of {{ $labels.cluster }} belongs to a primary with a different system identifier.
            Clients that connect to it write to the wrong database.
          runbook_url: http://primacy:9432/docs/paged#foreign-primary

      - alert: UnexpectedPrimary
        expr: |
          job_cluster_verdict:primacy_cluster_verdict:max{verdict="unexpected-primary"} == 1
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="UnexpectedPrimary"}
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.cluster }} and its other site may both accept writes.'
          description: >-
            {{ $labels.cluster }} has a primary although it is a standby cluster, or although its other site has one. If
            both run, the data of the two sites diverges.
          runbook_url: http://primacy:9432/docs/paged#unexpected-primary

      # As in the service, a primary that may be empty gets 7s for its standbys to connect. An outdated one gets none.
      - alert: OutdatedPrimary
        expr: |
          job_cluster_verdict:primacy_cluster_verdict:max{verdict="outdated-primary"} == 1
          unless on (job, cluster) (
            primacy_cluster_sub_kind{verdict="outdated-primary",sub_kind="empty"}
            unless on (job, cluster)
            job_cluster_verdict:primacy_cluster_verdict:max{verdict="outdated-primary"} offset 7s == 1
          )
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="OutdatedPrimary"}
        labels:
          severity: critical
        annotations:
          summary: 'The primary of {{ $labels.cluster }} serves outdated data.'
          description: It lacks the commits of a newer primary. Stop it, and do not overwrite that primary.
          runbook_url: http://primacy:9432/docs/paged#outdated-primary

      - alert: LostCommits
        expr: |
          job_cluster:primacy_certain_losses:max > 0
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="LostCommits"}
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $labels.cluster }} has lost commits
            {{- with query (printf "last_over_time(job_cluster:primacy_lost_transactions:max{job=%q,cluster=%q}[1d]) > 0" $labels.job $labels.cluster) -}}
            : at least {{ first . | value | printf "%.0f" }} {{ if eq (first . | value) 1.0 }}transaction is{{ else }}transactions are{{ end }} missing
            {{- end }}.
          description: The command 'primacy status' shows how much is missing, the last copy and the next step.
          runbook_url: http://primacy:9432/docs/paged#lost-commits

      - alert: PossiblyLostCommits
        expr: |
          job_cluster:primacy_possible_losses:max > 0
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="PossiblyLostCommits"}
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.cluster }} may have lost commits.'
          description: The command 'primacy status' shows the next step.
          runbook_url: http://primacy:9432/docs/paged#lost-commits

      - alert: NoPrimary
        expr: |
          job_cluster_verdict:primacy_cluster_verdict:max{verdict="no-primary"} == 1
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="NoPrimary"}
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.cluster }} has no primary.'
          description: 'No member of {{ $labels.cluster }} accepts writes, so its clients fail.'
          runbook_url: http://primacy:9432/docs/paged#no-primary

      - alert: WritesBlocked
        expr: |
          job_cluster_verdict:primacy_cluster_verdict:max{verdict="writes-blocked"} == 1
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="WritesBlocked"}
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: 'Writes or new sessions fail at the primary of {{ $labels.cluster }}.'
          description: >-
            The primary of {{ $labels.cluster }} is running, but its commits wait for a standby that is gone, it accepts
            no connections, or clients go to a fenced server. Primacy shows the reason and what to do.
          runbook_url: http://primacy:9432/docs/paged#writes-blocked

      - alert: StandbyOnLosingBranch
        expr: |
          job_cluster_verdict:primacy_cluster_verdict:max{verdict="standby-on-losing-branch"} == 1
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="StandbyOnLosingBranch"}
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: 'A standby of {{ $labels.cluster }} contains rows that its primary does not have.'
          description: >-
            A standby of {{ $labels.cluster }} follows the primary that should be stopped, or was attached from another
            branch without being rewound. Its lag may be 0. Do not promote it.
          runbook_url: http://primacy:9432/docs/paged#standby-on-losing-branch

      - alert: PrimaryUnreachable
        expr: |
          job_cluster_verdict:primacy_cluster_verdict:max{verdict="primary-unreachable"} == 1
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="PrimaryUnreachable"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'Primacy cannot reach the primary of {{ $labels.cluster }}, which is still running.'
          description: >-
            Standbys of {{ $labels.cluster }} are still connected to the primary. Until Primacy can reach it, a split-brain
            would go undetected.
          runbook_url: http://primacy:9432/docs/paged#primary-unreachable

      # One primary among the reachable members does not rule out another one among the rest.
      - alert: Blind
        expr: |
          job_cluster_verdict:primacy_cluster_verdict:max{verdict="blind"} == 1
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="Blind"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'Too few members of {{ $labels.cluster }} are reachable to assess its state.'
          description: >-
            {{ range query (printf "max(primacy_cluster_members_unseen{cluster=%q})" $labels.cluster) -}}
            {{ .Value }} members of {{ $labels.cluster }} are unreachable. {{ end -}}
            The cluster may not be healthy. Check the network and the permissions of Primacy first.
          runbook_url: http://primacy:9432/docs/paged#blind

      - alert: ManagerDisagrees
        expr: |
          job_cluster_verdict:primacy_cluster_verdict:max{verdict="manager-disagrees"} == 1
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="ManagerDisagrees"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The HA manager of {{ $labels.cluster }} considers another server the primary than PostgreSQL does.'
          description: >-
            PostgreSQL is authoritative. But if clients of {{ $labels.cluster }} are routed by the HA manager, they may
            connect to the wrong server, so check where they connect.
          runbook_url: http://primacy:9432/docs/paged#manager-disagrees

      - alert: RouterUnavailable
        expr: |
          job_cluster_verdict:primacy_cluster_verdict:max{verdict="router-unavailable"} == 1
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="RouterUnavailable"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'A pgpool of {{ $labels.cluster }} accepts no clients.'
          description: The cluster has a primary, but new sessions through this pgpool fail. Read its log.
          runbook_url: http://primacy:9432/docs/paged#router-unavailable

      - alert: ReplicationBroken
        expr: |
          job_cluster_verdict:primacy_cluster_verdict:max{verdict="replication-broken"} == 1
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="ReplicationBroken"}
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'A member of {{ $labels.cluster }} does not follow the primary.'
          description: >-
            The next failure of the primary of {{ $labels.cluster }} may lose commits, and after a split-brain it may be
            impossible to decide which primary to keep.
          runbook_url: http://primacy:9432/docs/paged#replication-broken

      - alert: ConfigurationFault
        expr: |
          job_cluster_verdict:primacy_cluster_verdict:max{verdict="configuration-fault"} == 1
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="ConfigurationFault"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The configured members of {{ $labels.cluster }} are not its servers.'
          description: >-
            A server of {{ $labels.cluster }} is not configured, or is configured twice. A split-brain could go undetected.
            Primacy shows the line to write.
          runbook_url: http://primacy:9432/docs/paged#configuration-fault

      # Covers conditions without an alert of their own and those that flap too fast.
      - alert: NotProvenHealthy
        expr: |
          job_cluster_verdict:primacy_cluster_verdict:max{verdict="healthy"} == 0
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="NotProvenHealthy"}
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.cluster }} has not been confirmed healthy for 15 minutes.'
          description: 'Part of what is declared for {{ $labels.cluster }} has been missing for all this time.'
          runbook_url: http://primacy:9432/docs/paged#notprovenhealthy

      # The alerts about Primacy itself follow.

      # Fires if a job has lost all its instances, and through absent() if there is no instance at all.
      - alert: PrimacyIsDown
        expr: |
          job:primacy_down:group
          or on () absent(primacy_build_info)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            No running Primacy monitors
            {{- range printf "group by (cluster) (present_over_time(primacy_cluster_primaries{job=%q}[1d]))" $labels.job | query | sortByLabel "cluster" }} {{ .Labels.cluster }}{{ else }} any cluster{{ end }}.
          description: >-
            Prometheus cannot scrape Primacy. A second primary would go undetected. No other alert of Primacy can
            begin or end. Start Primacy; the end of its log has the reason why it stopped.
          runbook_url: http://primacy:9432/docs/paged#primacyisdown

      - alert: PrimacyWatcherIsDown
        expr: |
          up == 0
          and on (job, instance) job_instance:primacy_targets:group
          and on (job) primacy_build_info
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The Primacy instance {{ $labels.instance }} is unreachable; others of the job {{ $labels.job }} are running.'
          description: >-
            It monitored
            {{- range printf "group by (cluster) (job_instance_cluster:primacy_clusters:group{job=%q,instance=%q})" $labels.job $labels.instance | query | sortByLabel "cluster" }} {{ .Labels.cluster }}{{ end }}.
            Its own notifications are not sent either.
          runbook_url: http://primacy:9432/docs/paged#primacywatcherisdown

      # A running instance no longer exposes a cluster. If it was removed on purpose, the alert resolves after an hour.
      - alert: ClusterVanished
        expr: |
          group by (job, cluster) (present_over_time(primacy_cluster_primaries[1h]))
          unless on (job, cluster) primacy_cluster_primaries
          and on (job) primacy_build_info
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.cluster }} is no longer monitored.'
          description: >-
            Primacy is running but no longer exposes metrics of {{ $labels.cluster }}, as it did within the last hour.
            The cluster was removed from the configuration or renamed.
          runbook_url: http://primacy:9432/docs/paged#clustervanished

      # The metrics of a hanging instance would otherwise look healthy. Primacy computes the age when it is scraped, so it
      # does not depend on the scrape interval or on clock differences. An instance that was frozen may be scraped once
      # before its next probe, so the rule waits.
      - alert: PrimacyDoesNotLook
        expr: |
          min by (job, instance, cluster) (primacy_observation_age_seconds) > 30
          or on (job, instance, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="PrimacyDoesNotLook"}
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $labels.cluster }} was last probed {{ if gt $value 1.0 }}{{ $value | humanizeDuration }}{{ else }}some time{{ end }} ago.
          description: >-
            The Primacy instance {{ $labels.instance }} {{ if gt $value 1.0 }}responds but {{ end }}no longer probes {{ $labels.cluster }}, so its data
            about the cluster is outdated. Use a threshold above 30 s for clusters with a long probe interval.
          runbook_url: http://primacy:9432/docs/paged#primacydoesnotlook

      # Readiness is checked every five minutes, and a superuser's short session makes one check fail. After a start, the
      # metric is missing until the first check.
      - alert: PrimacyCannotRepair
        expr: |
          min by (job, cluster) (last_over_time(primacy_repair_ready[5m])) == 0
          or max by (job, cluster) (primacy_repair_disarmed) == 1
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="PrimacyCannotRepair"}
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'A split of {{ $labels.cluster }} could not be repaired as configured.'
          description: A member lacks something that a repair needs, or automation is off after a failure.
          runbook_url: http://primacy:9432/docs/paged#primacycannotrepair

      # Primacy has already waited, 15 minutes for a hook.
      - alert: ProtectionReduced
        expr: |
          job_cluster:primacy_cluster_protection_reduced:max == 1
          or on (job, cluster) job_cluster_alertname:primacy_alerts:kept{alertname="ProtectionReduced"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.cluster }} is less protected than before.'
          description: A login, a privilege or a hook no longer works. 'primacy status' names the remedy.
          runbook_url: http://primacy:9432/docs/paged#protection-reduced

      - alert: PrimacyCannotTell
        expr: |
          max by (job, instance, receiver) (primacy_deliveries_oldest_pending_seconds) > 60
          or on (job, instance) primacy_journal_healthy == 0
          or on (job, instance) job_cluster_alertname:primacy_alerts:kept{alertname="PrimacyCannotTell"}
        labels:
          severity: warning
        annotations:
          summary: >-
            The Primacy instance {{ $labels.instance }}
            {{- with $labels.receiver }} cannot notify {{ . }}.{{ else }} cannot write its journal.{{ end }}
          description: >-
            {{ with $labels.receiver }}A notification for {{ . }} is pending.
            {{- else }}After a restart, it would not know which incidents are open.{{ end }} It monitors
            {{- range printf "group by (cluster) (primacy_cluster_primaries{job=%q,instance=%q})" $labels.job $labels.instance | query | sortByLabel "cluster" }} {{ .Labels.cluster }}{{ end }}.
          runbook_url: http://primacy:9432/docs/paged#primacycannottell
