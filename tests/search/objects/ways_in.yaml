# Every command, every route but GET, every tool of a model, and every module below sloth/ that writes with the Kubernetes client.
# A row names the ways of the search that try them, or the reason why it has none. test_ways.py fails for one that is missing.

- ways: [kube_apply, kube_apply_with_output, kube_recreate, kube_prune, kube_prune_all, kube_saved_plan, kube_rollback]
  commands: [kube apply, kube diff, kube rollback]
  modules: [cli/kube/verbs/apply]
- ways: [kube_delete, kube_delete_file, kube_delete_selected, kube_delete_raw]
  commands: [kube delete]
  modules: [cli/kube/verbs/delete, cli/kube/send_raw_api_request]
- ways: [kube_replace, kube_replace_by_force, kube_patch, kube_edit, kube_scale, kube_autoscale]
  commands: [kube replace, kube patch, kube edit, kube scale, kube autoscale]
  modules: [cli/kube/verbs/replace, cli/kube/verbs/patch, cli/kube/verbs/edit, cli/kube/verbs/scale, cli/kube/write_options]
- ways: [page_upload, page_edit, page_edit_as_text, page_undo, api_apply]
  routes: [plan_manifests, plan_edit, plan_undo, apply_plan, apply_manifests]
  modules: [fleet/changes/edit, fleet/changes/undo, fleet/changes/apply_uploaded_manifests]
- ways: [page_delete, page_scale, api_patch, api_delete, api_scale]
  routes: [delete_object, scale_object, patch_object, plan_action, approve_action]
  modules: [web/routes/objects, fleet/plans/actions, fleet/plans/pod_actions]
- ways: [ask_in_terminal, ask_on_page, ask_undo, mcp_manifests, mcp_patch, mcp_delete]
  commands: [ask, approve, mcp]
  routes: [ask_question, approve_proposal]
  tools: [propose_manifests, propose_patch, propose_delete]
  modules: [fleet/plans/dry_run_object_changes, fleet/plans/undo]
- ways: [addon_up, chart_apply, chart_rollback, addon_remove]
  commands: [up, plan, addons plan, addons apply, addons rollback, addons remove]
  modules: [addon_manager/apply_set, addon_manager/install_external_addon, addon_manager/rollback, addon_manager/installer,
    addon_manager/namespaces, addon_manager/helm_revision_store, addon_manager/removal, applications/read_and_apply_revisions,
    applications/apply_deploy_stage]
- ways: [chart_hook]
  modules: [addon_manager/run_helm_hooks]
- ways: [tenant_change_and_delete]
  commands: [tenants create, tenants delete]
  modules: [operations/tenants/actions, operations/tenants/read_compare_and_delete]
- ways: [reconcile]
  commands: [reconcile]
  modules: [operations/reconcile/actions]

- reason: They only start a command of this table, or make a plan that waits for `approve`.
  commands: [ui, suggest, forecast, scan]
  routes: [start_run, confirm_run, continue_run, stop_run, stream_answer, plan_for_finding, plan_new_cluster, plan_spec_edit,
    plan_fix, preview_question, plan_application_restore, plan_application_settings]
  tools: [propose_operation, propose_pool, why, report, scan]
- reason: It runs only fixed commands that read.
  tools: [probe]
- reason: It installs as `addons apply` does, but only addons of the catalogue, whose manifests a trial cannot choose.
  commands: [addons add, addons upgrade]
- reason: It asks before it replaces a value, and removes none. See tests/micro/real/test_secret.py.
  commands: [micro secret]
  modules: [operations/micro/deployment/store_env_file_as_secret]
- reason: They apply only manifests that sloth generates, and show the plan's losses.
  commands: [micro deploy, micro rollback, micro undeploy]
  modules: [operations/micro/deployment/actions, operations/micro/deployment/store_rollback_versions, operations/micro/deployment/rollout,
    operations/micro/deployment/database_migration_job, operations/micro/deployment/database]
- reason: It sends only a dry run, to learn whether a claim can be resized.
  modules: [operations/micro/deployment/choose_event_broker]
- reason: They work on nodes, their disks and etcd, which a lone API server lacks. See tests/search/volumes and tests/e2e.
  commands: [offboard, down, stop, start, recover, maintain, upgrade apply,
    certs rotate, autoscaler serve, images load, images remove,
    nodes add, nodes cordon, nodes drain, nodes invite, nodes reboot, nodes remove, nodes replace, nodes uncordon, nodes update,
    kube cordon, kube drain, kube taint, kube uncordon,
    backup create, backup prune, backup restore, backup schedule, backup verify, volumes adopt, volumes reset, volumes restore]
  modules: [cluster/controller_resources, fleet/plans/plan_node_maintenance, managed/list_and_drain_nodes, operations/autoscaler/phase_keep_protected_node,
    operations/volumes/recreate_pvc_with_new_volume, operations/nodes/phase_cordon, operations/nodes/update/hold_kured_reboot_lock, cluster/volume_restore/create_local_pv_and_pvc,
    cluster/volume_restore/restore_pvcs_phase, cluster/volume_restore/restore_pvcs_through_pod, cluster/volume_restore/provision_new_volume,
    addon_manager/longhorn/node_removal, phases/restart_pods_using_pvc, phases/drain, phases/volumes/exchange,
    cluster/volume_restore/finish_database_restores, operations/volumes/prepare_restored_postgres_pvc, phases/nodes/temporary_drain, phases/await_and_rebuild_volume_copies,
    cluster/change/keep_dns_target_node, operations/autoscaler/phase_annotate_no_scale_down]
- reason: It deletes only an application's own Job, by its uid. See tests/applications/kube/test_template.py.
  modules: [applications/run_migration_job]
- reason: They write only an application's own workloads, journal and credentials. See tests/applications/kube/test_access.py.
  commands: [app deploy, app rollback, app restart, app grant, app revoke, app list, app logs, app run, app exec, app psql]
  modules: [applications/pull_and_inspect_image, applications/issue_and_revoke_access_tokens, applications/image_deploy, applications/deploy_lock_and_history_store,
    applications/stop_unshared_volume_users, applications/version_switch, cli/app/kubeconfig_deploy, cli/app/one_off_job,
    fleet/plans/widen_fix_to_application]
- reason: They write only the Pod Security level of an application's namespace, and the admission policy for the owners of domains.
  modules: [applications/deploy, applications/enforce_baseline_pod_security, applications/enforce_domain_ownership]
- reason: It writes only an annotation of an application's marker. See tests/applications/kube/test_image_folders.py.
  modules: [applications/predict_downtime_and_data_loss]
- reason: It only restarts Deployments. See tests/applications/kube/test_database_clients.py.
  modules: [applications/restart_database_clients]
- reason: It writes only the Secret with the key of an application's bucket, and restarts that application.
  modules: [applications/garage_bucket]
- reason: It deletes a database's replicas only when their data is elsewhere. See tests/applications/kube/test_replicas.py.
  modules: [applications/switch_database_replication]
- reason: It changes only a condition in the status of a site's failed Certificate.
  modules: [applications/diagnose_and_retry_certificates]
- reason: It replaces a service project's signing key after a restore. See tests/micro/real/test_restored_keys.py.
  modules: [backup/rotate_restored_signing_keys]
- reason: It deletes only the volume snapshots that `down` has listed.
  modules: [cluster/delete_cloud_disk_snapshots]
- reason: It creates one StorageClass, and changes an annotation of another. See tests/managed/flows/test_default_class.py.
  modules: [managed/encrypt_default_storage_class]
- reason: It adds and removes only the finalizer of the user's own controller.
  modules: [fleet/controller]
- reason: It writes one ConfigMap of sloth's own. See tests/managed/flows/test_old_state.py.
  modules: [runtime/state_sync/managed_cluster_guard]
- reason: They write only what a backup has, which a trial cannot choose, and show the losses of `--overwrite`. See tests/namespaces.
  modules: [operations/backup/namespace/restore_pvcs, operations/backup/namespace/plan_restore,
    operations/backup/namespace/restore_custom_resource_status, operations/backup/namespace/write_objects]
- reason: They change events in a broker, and no object. See tests/micro/real/test_events_command.py.
  commands: [micro events list, micro events retry, micro events discard]
  modules: [operations/micro/query_waiting_and_failed_events]
- reason: It changes only its own throw-away cluster.
  commands: [backup drill]
  modules: [operations/backup/drill/confine_pods, operations/backup/drill/start_workloads]
- reason: They pass on the user's own requests or programs, which sloth does not interpret.
  commands: [ssh, nodes exec, kube attach, kube cp, kube exec, kube port-forward, kube proxy, kube with]
  routes: [attach_to_pod, exec_in_pod, forward_to_pod, open_forward, close_forward]
  modules: [cli/kube/verbs/proxy]
- reason: The real Helm writes. tests/web/real/test_helm.py compares its plans and their losses with what it then does.
  routes: [plan_helm_rollback]
- reason: They set labels, annotations, rights, or fields of pods and their templates. No lasting claim and no key depends on those.
  commands: [kube annotate, kube label, kube apply set-last-applied, kube certificate approve, kube certificate deny, kube debug,
    kube reconcile, kube rollout pause, kube rollout restart, kube rollout resume, kube rollout undo,
    kube set env, kube set image, kube set resources, kube set selector, kube set serviceaccount, kube set subject]
  routes: [pause_rollout, restart_rollout, resume_rollout, roll_back]
  modules: [cli/kube/verbs/certificate, cli/kube/verbs/debug, cli/kube/verbs/reconcile, cli/kube/verbs/rollout, web/routes/rollouts,
    security/pod_security]
- reason: They create objects, and change or delete only those, or sloth's own part of CoreDNS's settings.
  commands: [conformance, kubeconfig, kube expose, kube run, kube create, kube create clusterrole, kube create clusterrolebinding,
    kube create configmap, kube create cronjob, kube create deployment, kube create ingress, kube create job, kube create namespace,
    kube create poddisruptionbudget, kube create priorityclass, kube create quota, kube create role, kube create rolebinding,
    kube create secret docker-registry, kube create secret generic, kube create secret tls, kube create service clusterip,
    kube create service externalname, kube create service loadbalancer, kube create service nodeport, kube create serviceaccount,
    kube create token]
  routes: [create_object, accept_warnings, withdraw_acceptance]
  modules: [cli/kube/verbs/expose, cli/kube/verbs/run, fleet/leader_election, operations/conformance/suite_pod,
    operations/logins/request_client_certificate, phases/cluster_links, web/accepted_warnings]
- reason: They write no object of a cluster.
  commands: [addons history, addons list, addons outdated, addons show,
    audit show, audit verify, autoscaler status, backup list, backup show,
    certs check, config migrate, config schema, config show, cost, doctor, explain, export, health, help, images list, init, list,
    mesh check, mesh client, mesh export, mesh status, metrics serve, metrics show,
    micro generate client, micro generate handler, micro generate service, micro install, micro new,
    micro routes, micro run, micro token,
    mirror create, mirror serve, nodes list, outdated, propose, providers list, providers show,
    state diff, state export, state import, state list, state refresh, state rollback, state show, status, support create, support open,
    tenants list, tenants show, tenants storage, unlock, upgrade plan, validate, volumes list,
    kube api-resources, kube api-versions, kube apply view-last-applied, kube can-i, kube cluster-info,
    kube clusters add, kube clusters list, kube clusters remove, kube config current-context, kube config delete-cluster,
    kube config delete-context, kube config delete-user, kube config get-clusters, kube config get-contexts, kube config get-users,
    kube config rename-context, kube config set, kube config set-cluster, kube config set-context, kube config set-credentials,
    kube config unset, kube config use-context, kube config view, kube describe, kube events, kube explain, kube get, kube history,
    kube logs, kube rollout history, kube rollout status, kube top, kube validate, kube version, kube wait, kube whoami]
  routes: [add_cluster, forget_cluster, create_ticket, create_token, revoke_token, log_in, log_out, live, draft_spec, validate_spec,
    validate_spec_edit, publish_plan, publish_proposal, publish_run, reject_proposal]
  tools: [applications, changes, cost, count_fitting, describe, drift, events, health, logs, look, simulate_failure, top, who_can]
- reason: They use a method of the same name on something else.
  modules: [cli/kube/verbs/config, gitops/write_changes, micro/brokers/queue_group, micro/outbox, micro/client/endpoint_pool,
    micro/gateway/pilot, runtime/run_context]
