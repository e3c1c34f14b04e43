import { commands, type ExtensionContext, languages, workspace } from "vscode";
import { provideCompletionItems, provideHover } from "./language";
import { Plans } from "./plan";
import { Problems } from "./problems";
import { isSpec } from "./spec";

export function activate(context: ExtensionContext): void {
  const problems = new Problems();
  const plans = new Plans();
  const checkAll = () => workspace.textDocuments.forEach((document) => problems.check(document));
  context.subscriptions.push(
    problems,
    plans,
    languages.registerCompletionItemProvider("yaml", { provideCompletionItems }),
    languages.registerHoverProvider("yaml", { provideHover }),
    languages.registerCodeLensProvider("yaml", plans),
    commands.registerCommand("sloth.plan", (uri) => plans.run(uri)),
    workspace.onDidOpenTextDocument((document) => problems.check(document)),
    workspace.onDidCloseTextDocument((document) => problems.forget(document)),
    workspace.onDidSaveTextDocument((document) => isSpec(document) && checkAll()), // overlays depend on their base
    workspace.onDidChangeConfiguration((event) => event.affectsConfiguration("sloth") && checkAll()),
    workspace.onDidChangeTextDocument(({ document, contentChanges }) => {
      if (contentChanges.length && isSpec(document)) plans.invalidate();
      void problems.check(document);
    }),
    workspace.onDidGrantWorkspaceTrust(() => {
      plans.invalidate();
      checkAll();
    }),
  );
  checkAll();
}
