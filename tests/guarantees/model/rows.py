"""The rows of the operation table that the model never draws. plan.DRAWN has the others."""

NEVER_DRAWN = {
    "The model has no resettable or bounded counters; the law tests in tests/crdt check them":
        "reset reserve release handover reclaim",
    "Its answer names revisions, and the manual does not fix how many a call uses":
        "changes log",
    "It discards the history that the model's restores, reverts and merges rely on":
        "purge compact clear swarm_delete",
    "The runner calls it between steps":
        "delta status agent_list coordinator_status",
    "When a change is handed over, and so received, depends on timing":
        "watch unwatch",
    "The model's subscriptions only grow; the simulator's partial replicas also shrink":
        "unsubscribe subscriptions",
    "The recipient learns of it at a time that the model cannot know":
        "claim_handover",
    "The runner leaves by ending the agent's input, which every front end supports":
        "leave",
    "It needs a git repository; tests/cli checks it":
        "guard_check",
    "Tasks have their own model, from which model_tasks_test.py draws":
        "task_add task_claim task_done task_fail task_list task_show task_retry task_retry_all "
        "task_cancel task_change task_pause task_resume task_groups task_limit task_counts "
        "task_cancel_all task_spawn task_charge task_budget task_set_step task_tree",
    "The model has no time; the simulator checks schedules":
        "schedule_add schedule_remove schedule_pause schedule_resume schedule_run",
    "When it returns depends on timing; tests/cli checks it":
        "task_wait stop_waiting",
    "The model does not follow refusals after a restart; refused_work_test.py does":
        "refused_list refused_dismiss refused_keep refused_resend",
    "The model has no backups; the simulator checks restores":
        "resend_lost",
    "The model has no messages or profiles; the workload mailbox checks messages":
        "message_send message_receive message_ack inbox agent_describe agent_forget",
    "The model has no proposals; the simulator checks them":
        "propose vote proposal_list proposal_show cancel",
    "The model has no positions or time; the simulator checks them":
        "presence_set presence_remove presence_near presence_trail presence_watch presence_unwatch "
        "presence_claim presence_release realtime_set realtime_remove realtime_input "
        "realtime_resolve realtime_snapshot realtime_watch realtime_view realtime_unwatch",
    "The model has no trees; the simulator checks them":
        "tree_show tree_similar tree_list node_get node_create node_update node_move node_metadata "
        "node_delete node_undelete node_embed",
    "It only reports details that the model does not keep":
        "schedule_list conflict_show receipt_list receipt_show health swarm_summary agent_page "
        "agent_show agent_history conflict_page task_page why "
        "task_links task_attempts task_workers claim_page "
        "proposal_page round_list round_show presence_spaces key_page key_history tree_page "
        "node_page receipt_page",
}
