<!-- The compiler keeps the entry point of every assembly. That of primacy would link in the whole service. -->
<linker>
  <assembly fullname="primacy">
    <type fullname="Program">
      <method name="&lt;Main&gt;" body="remove" />
    </type>
  </assembly>
</linker>
