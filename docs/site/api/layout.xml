<doxygenlayout version="1.0">
  <!-- SPDX-License-Identifier: BSD-3-Clause -->
  <!-- A page begins with its whole description, which Doxygen would put after the members. -->
  <class>
    <includes visible="yes"/>
    <inheritancegraph visible="yes"/>
    <detaileddescription title="Description"/>
    <memberdecl>
      <nestedclasses title=""/>
      <publictypes title=""/>
      <publicattributes title=""/>
      <publicstaticattributes title=""/>
      <publicmethods title=""/>
      <publicstaticmethods title=""/>
      <protectedtypes title=""/>
      <protectedattributes title=""/>
      <protectedstaticattributes title=""/>
      <protectedmethods title=""/>
      <protectedstaticmethods title=""/>
      <friends title=""/>
    </memberdecl>
    <memberdef>
      <typedefs title=""/>
      <enums title=""/>
      <variables title=""/>
      <constructors title=""/>
      <functions title=""/>
      <related title=""/>
    </memberdef>
    <allmemberslink visible="yes"/>
    <usedfiles visible="yes"/>
  </class>
  <file>
    <detaileddescription title="Description"/>
    <memberdecl>
      <classes title=""/>
      <concepts title=""/>
      <typedefs title=""/>
      <enums title=""/>
      <functions title=""/>
      <variables title=""/>
      <defines title=""/>
    </memberdecl>
    <memberdef>
      <defines title=""/>
      <typedefs title=""/>
      <enums title=""/>
      <functions title=""/>
      <variables title=""/>
    </memberdef>
  </file>
</doxygenlayout>
