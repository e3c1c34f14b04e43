// Completion, hover and checks from the bundled schema. Starts no process and reads no file or URL.
import * as vscode from "vscode";
import { TextDocument } from "vscode-languageserver-textdocument";
import { getLanguageService } from "yaml-language-server";
import schema from "../build/schemas/json/sloth-kubernetes.json";
import { isSpec } from "./spec";

type Position = { line: number; character: number };

// The service escapes plain descriptions; ours are Markdown.
const schemaText = JSON.stringify(schema, (_, node) =>
  typeof node?.description === "string" ? { ...node, markdownDescription: node.description } : node,
);
const service = getLanguageService({
  schemaRequestService: async () => schemaText, // also for a `$schema` comment in the file
  workspaceContext: { resolveRelativePath: (relative) => relative },
});
service.configure({
  validate: true,
  hover: true,
  completion: true,
  hoverSchemaSource: false,
  disableDefaultProperties: true,
  schemas: [{ uri: schema.$id, fileMatch: ["*"] }],
});

let revision = 0; // the service caches by version, and VS Code's starts at 1 again when a file is reopened

function snapshot(document: vscode.TextDocument): TextDocument {
  return TextDocument.create("file:///sloth.yaml", "yaml", ++revision, document.getText());
}

function range({ start, end }: { start: Position; end: Position }): vscode.Range {
  return new vscode.Range(start.line, start.character, end.line, end.character);
}

function markdown(text: string | { value: string } = ""): vscode.MarkdownString {
  return new vscode.MarkdownString(typeof text === "string" ? text : text.value);
}

export async function provideCompletionItems(document: vscode.TextDocument, { line, character }: Position) {
  if (!isSpec(document)) return;
  const { items } = await service.doComplete(snapshot(document), { line, character }, false);
  return items.map((item): vscode.CompletionItem => ({
    label: item.label,
    kind: (item.kind ?? 1) - 1, // the protocol counts from 1
    sortText: item.sortText,
    documentation: markdown(item.documentation),
    insertText: new vscode.SnippetString(item.textEdit?.newText ?? item.insertText ?? item.label),
    range: item.textEdit && "range" in item.textEdit ? range(item.textEdit.range) : undefined,
  }));
}

export async function provideHover(document: vscode.TextDocument, position: Position) {
  const hover = isSpec(document) && (await service.doHover(snapshot(document), position));
  if (hover) return new vscode.Hover([hover.contents].flat().map(markdown), hover.range && range(hover.range));
}

export async function schemaProblems(document: vscode.TextDocument): Promise<vscode.Diagnostic[]> {
  const found = await service.doValidation(snapshot(document), false);
  return found.map((problem) => {
    const message = markdown(problem.message).value;
    return Object.assign(new vscode.Diagnostic(range(problem.range), message), { source: "sloth schema" });
  });
}
