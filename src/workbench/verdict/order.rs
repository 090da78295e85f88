//! Recorded histories whose order of operations is unknown.

use crate::workbench::environment::settings::Settings;
use crate::workbench::history::Names;
use crate::workbench::workload::{Workload, properties};

/// Returns the reason for the verdict unknown, if the check needs invocations that the file lacks.
pub(super) fn missing(workload: &dyn Workload, settings: &Settings, names: &Names) -> Option<String> {
    let line = names.unordered_line.filter(|_| properties(workload).needs_realtime_order(settings))?;
    Some(format!(
        "the operation on line {line} has no invocation, so the order of the operations was not checked"
    ))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::workbench::checker::Verdict;
    use crate::workbench::checker::models::Model;
    use crate::workbench::history_file::{self, Limits, Values};
    use crate::workbench::verdict::Judgement;
    use crate::workbench::workload::lin_kv::LinKv;
    use crate::workbench::workload::list_append::ListAppend;

    fn verdict(workload: &dyn Workload, models: &str, file: &str) -> Verdict {
        let mut settings = Settings::default();
        settings.transactions.models = Model::parse_list(models).unwrap();
        let recorded = history_file::read(file.as_bytes(), workload, Limits::default(), Values::Any).unwrap();
        let (_, history) = &recorded.histories[0];
        Judgement::of(history, workload, &settings, Arc::new(recorded.names)).verdict
    }

    #[test]
    fn completions_alone_do_not_show_the_order_in_real_time() {
        let register = |last| format!("0 :ok :write 1\n1 :ok :write 2\n2 :ok :read {last}");
        assert_eq!(verdict(&LinKv, "serializable", &register(1)), Verdict::Unknown);
        assert_eq!(verdict(&LinKv, "serializable", &register(3)), Verdict::Invalid);

        let list = "0 :ok :txn [[:append 1 1]]\n1 :ok :txn [[:r 1 [1]]]";
        assert_eq!(verdict(&ListAppend, "strict-serializable", list), Verdict::Unknown);
        assert_eq!(verdict(&ListAppend, "serializable", list), Verdict::Valid);
    }
}
